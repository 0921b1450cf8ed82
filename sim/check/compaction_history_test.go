package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// A replica has copied a batch with the keys a, b, b and c, and has inherited a clean offset beyond it. That offset
// says nothing about the records that the leader had deleted.
func TestLogScan_CleanOffsetDescribesUndeletedRecords(t *testing.T) {
	builder := record.NewBuilder()
	for _, key := range []byte("abbc") {
		builder.Add(0, []byte{key}, []byte{})
	}
	b := builder.Build()
	original := &ledger.Batch{Header: b, Next: b.NextOffset(), Epoch: b.LeaderEpoch()}
	original.Path = ledger.Path{original}

	for _, tt := range []struct {
		role    replica.Role
		trimmed int64
		want    property.Name
	}{
		{replica.Follower, 2, ""},
		{replica.Follower, 1, property.CompactionBounds},
		{replica.Leader, 2, property.CompactionBounds},
	} {
		c := newCompactionChecker(&fault.Plan{})
		records, err := c.decode(b)
		if err != nil {
			t.Fatal(err)
		}
		r := &ledger.Replica{Partition: &ledger.Partition{Trimmed: tt.trimmed}}
		r.Role = tt.role
		r.Log = log.New(log.Settings{}, 0)
		r.Log.Inherit(event.Compaction{Clean: b.NextOffset(), Rewritten: b.NextOffset()})
		c.partitions[r.Partition.TP] = &keyedHistory{
			batches: r.Partition, appended: map[*ledger.Batch]*keyedBatch{original: {header: b, records: records}},
		}

		scan := c.newScan(r)
		if f := scan.add(b, original); f.text != "" {
			t.Fatal(f.text)
		}
		if got := scan.checkBounds(); got.invariant != tt.want {
			t.Errorf("%s with the records below %d deleted: got %v, want %q", tt.role, tt.trimmed, got, tt.want)
		}
	}
}
