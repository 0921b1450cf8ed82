package metadata

import "github.com/highwater-log/highwater/core/record"

// PackRecords packs records, in order, into as few batches of maxBatch bytes as possible. Their timestamp is wallMs, in
// Unix milliseconds.
func PackRecords(records []Record, wallMs int64, maxBatch int) []record.Batch {
	var out []record.Batch
	w := record.NewBuilder()
	value := make([]byte, 0, 256)
	for _, r := range records {
		value = Append(value[:0], r)
		if w.Count() > 0 && w.Size()+len(value)+recordOverhead > maxBatch {
			out = append(out, w.Build())
		}
		w.Add(wallMs, nil, value)
	}
	if w.Count() > 0 {
		out = append(out, w.Build())
	}
	return out
}

// recordOverhead is the maximum encoded size of a record excluding its value, in bytes.
const recordOverhead = 16
