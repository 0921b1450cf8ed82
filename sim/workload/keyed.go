package workload

import (
	"bytes"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
)

// keyOf returns the key of the record that carries v on a compacted topic, and its kind of value. Most keys are used
// only for a while, so that a later write does not hide a lost or resurrected value. One key is empty.
func keyOf(v history.Value) ([]byte, valueKind) {
	draw := rand.Mix2(uint64(v.Client()), v.Number())
	n := draw % 3
	if draw>>8%3 > 0 {
		n = 3 + v.Number()/4 + draw>>16%12
	}
	kind := fullValue
	if draw>>32%3 == 0 {
		kind = nullValue
	} else if draw>>40%6 == 0 {
		kind = emptyValue
	}
	if n == 0 {
		return []byte{}, kind
	}
	return strconv.AppendUint([]byte("k"), n, 10), kind
}

// valueKind distinguishes tombstones from empty values, which compaction must keep.
type valueKind uint8

const (
	fullValue valueKind = iota
	emptyValue
	nullValue
)

// keyedBatch is appendBatch for a compacted topic. A null or empty value leaves the history value to a header. One
// batch in four is compressed. Each record's timestamp is up to disorderMs earlier than it would be in order.
func keyedBatch(id identity, now, disorderMs int64, values []history.Value, size int) []byte {
	w := record.NewBuilder()
	w.ProducerID, w.ProducerEpoch, w.BaseSequence = id.pid, id.epoch, id.sequence
	for i, v := range values {
		timestamp := now + int64(i) - int64(rand.Mix2(v.Number(), uint64(v.Client()))%uint64(disorderMs+1))
		switch key, kind := keyOf(v); kind {
		case nullValue:
			w.Add(timestamp, key, nil, record.Header{Key: "v", Value: v.Append(nil, size)})
		case emptyValue:
			w.Add(timestamp, key, []byte{}, record.Header{Key: "v", Value: v.Append(nil, size)})
		default:
			w.Add(timestamp, key, v.Append(nil, size))
		}
	}
	b := w.Build()
	if values[0].Number()%4 > 0 {
		return b
	}
	return compress(b, record.CodecSnappy)
}

// Recompressor is the brokers' codec for compaction. It compresses as the clients do, independently of the CPU.
type Recompressor struct{ *kafka.Codec }

// Deflate compresses records with gzip or snappy.
func (Recompressor) Deflate(codec int8, records, _ []byte) ([]byte, error) {
	return compress(append(make(record.Batch, record.HeaderSize), records...), codec).Records(), nil
}

// KeyedValue returns the history value of a record of a compacted topic, or history.Foreign if no client wrote it.
func KeyedValue(r *record.Record) history.Value {
	payload := r.Value
	for _, value := range r.Headers() {
		payload = value
	}
	v := history.ParseValue(payload)
	key, kind := keyOf(v)
	if r.Key == nil || !bytes.Equal(key, r.Key) || (kind == nullValue) != (r.Value == nil) {
		return history.Foreign
	}
	return v
}

// Removed is the value that a fetch records for an offset that the response skipped. No client produces it.
var Removed = history.NewValue(0, 1<<39)

// parseKeyedBatches is parseBatches for a compacted topic.
func parseKeyedBatches(p []byte, from int64) (records []history.Record) {
	skipTo := func(offset int64) {
		for ; from < offset; from++ {
			records = append(records, history.Record{Offset: from, Value: Removed})
		}
	}
	codec := kafka.NewCodec(kafka.Limits{})
	for len(p) > 0 {
		b, rest, err := record.Parse(p)
		if err == nil {
			err = record.Verify(b)
		}
		var data []byte
		if err == nil {
			data, err = codec.Inflate(b, nil)
		}
		if err == nil {
			err = b.WalkStored(data, func(r *record.Record) error {
				if offset := b.BaseOffset() + int64(r.Index); offset >= from {
					skipTo(offset)
					records = append(records, history.Record{Offset: offset, Value: KeyedValue(r)})
					from++
				}
				return nil
			})
		}
		if err != nil {
			return append(records, history.Record{Offset: from, Value: history.Foreign})
		}
		skipTo(b.NextOffset())
		p = rest
	}
	return records
}

// spreadForCompaction lengthens the pauses of a run with compacted topics, so that passes overlap with the clients,
// and consumers fall behind the cleaner.
func spreadForCompaction(h *fault.Header, ops []fault.Op) {
	s := fault.KnobCompactionPace.Rand(h.Seed).Seq()
	for i := range ops {
		if op := &ops[i]; (op.Do == DoProduce || op.Do == DoFetch) && s.OneIn(6) {
			op.Pause += event.Time(s.Between(1, 2*int(h.Cleaner.BackoffMs))) * event.Millisecond
		}
	}
}
