package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// CO-4: a coordinator's batch is appended only in its leader epoch, whatever the topic's size limit.
func TestProduce_InternalBatchIsFencedByEpoch(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.drainIO()
	r.assign(true, 1)
	p := r.s.partitions[partitionOf(1)]
	p.Replica().Assignment().Limits.MaxMessageBytes = 1
	for want, epoch := range []int32{p.Replica().Epoch() - 1, p.Replica().Epoch()} {
		r.message(1, uint64(want), &event.ShardProduce{Acks: -1, Deadline: r.now + event.Second,
			Items: []event.ShardProduceItem{{
				TP: p.TP(), Batch: batch(1, 10, -1, -1), Internal: true, LeaderEpoch: epoch,
			}}})
		r.drainIO()
		if got := p.Log().End(); got != int64(want) {
			t.Errorf("epoch %d: log ends at %d, want %d", epoch, got, want)
		}
	}
}
