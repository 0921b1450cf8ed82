package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The coordinators of a broker that only runs to be resharded must not change the logs.
func TestProduce_IsRejectedWhileTheStoreConsolidates(t *testing.T) {
	r := newHarness(t)
	r.cfg.Consolidate = true
	r.boot()
	r.assign(true, 0)
	r.take()
	r.produce(1, 0, -1, batch(3, 10, -1, 0), 0)
	r.drainAndSeal()
	if end := r.s.partitions[partitionOf(0)].Log().End(); end != 0 {
		t.Errorf("the log ends at offset %d, want 0", end)
	}
	if got, _ := r.s.produceRejection(r.s.partitions[partitionOf(0)], -1); got.Code != event.CodeNotLeaderOrFollower {
		t.Errorf("got %s, want the retriable NOT_LEADER_OR_FOLLOWER", got.Code)
	}
}
