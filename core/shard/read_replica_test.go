package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A follower deletes what its leader has uploaded, and may do so before its metadata shows any upload.
func TestFollowerFetch_DoesNotReportUploadedRecordsAsDeleted(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 0)
	r.produce(1, 0, -1, batch(3, 10, -1, 0), 0)
	r.drainAndSeal()
	p := r.s.partitions[partitionOf(0)]
	r.message(1, 1, &event.ShardDeleteRecords{
		Deadline: r.now + event.Second, Index: []int{0}, TP: []event.TP{p.TP()},
		Items: []event.DeleteRecordsPartition{{Offset: 3}},
	})
	r.drainAndSeal()

	for _, tc := range []struct {
		name    string
		enabled bool
		state   event.TierState
		want    int64
	}{
		{"not tiered", false, event.TierState{}, 3},
		{"activation unknown", true, event.TierState{}, 0},
		{"upload unknown", true, event.TierState{Version: 1, Active: true, Activated: 3}, 0},
		{"upload known", true, event.TierState{Version: 2, Active: true, Start: 1, End: 3}, 1},
	} {
		r.epoch++
		r.partitionEpoch++
		a := r.assignment(0)
		a.Leader, a.Replicas, a.ISR = 2, []event.NodeID{1, 2}, []event.NodeID{2}
		a.Limits.Tier.Enabled, a.Tier.State = tc.enabled, tc.state
		r.s.assignPartition(&a, &r.out)
		item := event.ShardFetchItem{TP: p.TP(), CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: 3, AllowFollower: true}
		if got := r.s.fetchState(p, &item, nil); got.Code != event.CodeNone || got.LogStart != tc.want {
			t.Errorf("%s: got %s and log start offset %d, want %d", tc.name, got.Code, got.LogStart, tc.want)
		}
	}
}

// A follower that may have lost a marker does not know the last stable offset. Without a leader it cannot redirect.
func TestFollowerFetch_FailsWithoutTransactionStateAndLeader(t *testing.T) {
	c := newJournalOnlyCluster(t, 2)
	c.produceOn(1, batch(1, 100, -1, 0), 1)
	c.run(event.Second)
	r := c.node(2)
	corruptJournal(t, r, valueOf(100))
	c.boot(r)
	p := r.s.partitions[partitionOf(1)]
	txn := record.Builder{ProducerID: 1, Transactional: true}
	txn.Add(0, nil, nil)
	p.Producers().Apply(txn.Build())
	a := c.assignment(c.topics[0])
	a.Leader, a.LeaderEpoch, a.PartitionEpoch = event.NoNode, a.LeaderEpoch+1, a.PartitionEpoch+1
	r.s.assignPartition(&a, &r.out)

	item := event.ShardFetchItem{
		TP: p.TP(), CurrentEpoch: -1, LastFetchedEpoch: -1, AllowFollower: true, ReadCommitted: true,
	}
	if got := r.s.fetchState(p, &item, nil); got.Code != event.CodeNotLeaderOrFollower {
		t.Errorf("got %s and last stable offset %d, want NOT_LEADER_OR_FOLLOWER", got.Code, got.LastStable)
	}
}
