package world_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// A segment is uploaded while the store fails for 2 s of every 10, although its upload takes longer than the 8 s
// between two bursts. The report is https://github.com/AutoMQ/automq/issues/3177.
func TestStoreBursts_UploadsProgressDuringTheFault(t *testing.T) {
	for seed := range testsize.Pick[uint64](2, 4, 40) {
		if err := runBursts(t, 1+seed, 1+2*int(seed%2)); err != nil {
			t.Errorf("seed %d: %v", 1+seed, err)
		}
	}
}

// runBursts returns an error unless the first segment is tiered before the bursts end, at about the cost of one upload.
func runBursts(t *testing.T, seed uint64, brokers int) error {
	t.Helper()
	const batches, batchBytes, lasts = 70, 900, 90 * event.Second
	plan := fault.Cluster(brokers)
	h := &plan.Header
	h.Seed, h.FaultsUntil = seed, lasts
	h.Topics[0].Tiered = &fault.TieredTopic{LocalBytes: "-2", LocalMs: "-2"}
	h.Tier = &fault.TierLimits{
		IntervalMs: 1000, Memory: 16 << 10, BlockBytes: 1024, PageKeys: 1000, Latency: event.Second,
		OutageFrom: 3 * event.Second, OutageFor: 2 * event.Second, OutageEvery: 10 * event.Second,
	}
	write := fault.Op{Do: workload.DoProduce, Acks: -1, Records: 1, Bytes: batchBytes}
	for range batches {
		plan.Ops = append(plan.Ops, write)
	}
	write.NotBefore = lasts // The run lasts until its last operation.
	plan.Ops = append(plan.Ops, write)

	var tieredAt event.Time
	sent := 0
	onEffect := func(cl *cluster.Cluster, _ int, e *event.Effect) {
		if put, ok := e.Body.(*event.ObjectRequest); ok && put.Op == event.ObjectPut && tieredAt == 0 {
			sent += len(put.Data)
		}
		im := cl.Ledger().Image()
		if im == nil || tieredAt > 0 {
			return
		}
		if topic := im.TopicNamed(h.Topics[0].Name); topic != nil && topic.Partition(0).Tier.End > 0 {
			tieredAt = cl.Now()
		}
	}
	r := world.Run(plan, world.Options{Hooks: cluster.Hooks{OnEffect: onEffect}})
	if r.Verdict != world.VerdictOK {
		t.Fatalf("%s: %s", r.Checker, r.Text)
	}
	t.Logf("tiered after %v and %d bytes", time.Duration(tieredAt), sent)
	switch {
	case tieredAt == 0 || tieredAt >= lasts:
		return fmt.Errorf("nothing was tiered during %v of bursts, although %d bytes were sent",
			time.Duration(lasts), sent)
	case tieredAt < h.Tier.OutageFrom+h.Tier.OutageEvery:
		t.Fatalf("the upload ended after %v, before the second burst", time.Duration(tieredAt))
	case sent > 2*batches*batchBytes:
		return fmt.Errorf("%d bytes were sent for at most %d bytes of records", sent, batches*batchBytes)
	}
	return nil
}
