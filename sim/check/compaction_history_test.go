package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// A replica has a batch with the keys a, b, b and c. Its clean offset describes the deleted records too.
func TestLogScan_CleanOffsetDescribesTheWholeFirstBatch(t *testing.T) {
	builder := record.NewBuilder()
	for _, key := range []byte("abbc") {
		builder.Add(0, []byte{key}, []byte{})
	}
	b := builder.Build()
	original := &ledger.Batch{Header: b, Next: b.NextOffset(), Epoch: b.LeaderEpoch()}
	original.Path = ledger.Path{original}

	for _, tt := range []struct {
		start, clean int64
		want         property.Name
	}{
		{0, 2, ""},
		{0, 3, property.CompactionBounds},
		{3, 2, ""},
		{3, 4, property.CompactionBounds},
		{4, 4, ""},
	} {
		c := newCompactionChecker(&fault.Plan{})
		records, err := c.decode(b)
		if err != nil {
			t.Fatal(err)
		}
		r := &ledger.Replica{Partition: &ledger.Partition{}}
		r.Path = original.Path
		r.Start = min(tt.start, b.NextOffset()-1) // The whole batch is deleted only after the scan.
		r.Log = log.New(log.Settings{}, 0)
		r.Log.Inherit(event.Compaction{Clean: tt.clean, Rewritten: b.NextOffset()})
		c.partitions[r.Partition.TP] = &keyedHistory{
			batches: r.Partition, appended: map[*ledger.Batch]*keyedBatch{original: {header: b, records: records}},
		}

		scan := c.newScan(r)
		if f := scan.add(b, original); f.Text != "" {
			t.Fatal(f.Text)
		}
		r.Start = tt.start
		if got := scan.checkBounds(); got.Property != tt.want {
			t.Errorf("log start offset %d, clean offset %d: got %v, want %q", tt.start, tt.clean, got, tt.want)
		}
	}
}
