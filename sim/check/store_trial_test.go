package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// A full window of batches displaces a producer's first batch and is then truncated. The running store restores the
// first batch from the log before it is deleted. Recovery comes after the deletion, so it cannot
// (docs/internals/design/coordinators.md#producer-state).
func TestStoreTrial_TruncatedBatchesDisplaceDeletedOnes(t *testing.T) {
	var trial *storeTrial
	idle, shard := &fault.Plan{Header: plan(t, 1, "crash").Header}, event.Machine{Role: event.RoleShard}
	RunUnchecked(idle, cluster.Hooks{
		OnStopped: func(cl *cluster.Cluster) { trial = newStoreTrial(cl, 0, shard, &idle.Header) },
	})
	if trial == nil {
		t.Fatal("the run that supplies the store's configuration did not stop cleanly")
	}
	var probes []string
	replica := &ledger.Replica{}
	trial.expires = false
	trial.hit = func(probe string) { probes = append(probes, probe) }
	trial.replica = func(event.TP) *ledger.Replica { return replica }
	trial.cfg.CheckpointAge = 3600 * event.Second // A checkpoint would save the restored batch.
	trial.cfg.CheckpointAt = 90
	trial.cfg.EraseAfter = 0

	s := trial.open(disk.New())
	live := s.Create(event.TP{Topic: event.UUID{1}}, 0, &s.out)
	settle := func(after string) {
		t.Helper()
		if !s.runUntil(func() bool { return live.Settled() && !live.Rebuilding() && s.IsDurable(live) }) {
			t.Fatalf("the store does not settle after the %s", after)
		}
	}
	s.EpochStart(live, 0, 0, &s.out)
	settle("creation")
	var appended ledger.Path
	for offset := range int64(1 + dedupWindow) {
		w := &record.Builder{BaseOffset: offset, ProducerID: 7, BaseSequence: int32(offset)}
		w.Add(0, nil, nil)
		b := w.Build()
		if got := s.PrepareAppend(s.now, live, len(b), 0, &s.out); got != store.Admitted {
			t.Fatalf("offset %d: got admission %v, want %v", offset, got, store.Admitted)
		}
		s.Append(live, b, &s.out)
		appended = append(appended, &ledger.Batch{Header: b, Base: offset, Next: offset + 1})
	}
	settle("appends")
	s.Truncate(live, 1, 0, &s.out)
	settle("truncation")
	s.Trim(live, 1, &s.out)
	settle("trim")

	recovered := trial.open(s.disk.Clone()).Get(live.TP())
	first := []producer.Batch{producerBatch(appended[0])}
	if x, y := producerBatches(live), producerBatches(recovered); !slices.Equal(x, first) || len(y) > 0 {
		t.Fatalf("got running state %+v and recovered state %+v, want %+v and none", x, y, first)
	}

	replica.Start = 1
	replica.Path = appended[:1]
	replica.Truncated = appended[1:]
	if text := trial.diffLive(recovered, live); text != "" {
		t.Errorf("with a full window truncated: got %q, want no violation", text)
	}
	replica.Truncated = appended[1:dedupWindow]
	if trial.diffLive(recovered, live) == "" {
		t.Error("with less than a window truncated: got no violation, want one")
	}
	if want := []string{"check/displaced-batch-forgotten"}; !slices.Equal(probes, want) {
		t.Errorf("got probes %v, want %v", probes, want)
	}
}
