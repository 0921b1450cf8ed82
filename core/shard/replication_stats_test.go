package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// setISR assigns topic 1 with three replicas and the given leader and ISR.
func (r *harness) setISR(leader event.NodeID, isr ...event.NodeID) {
	r.partitionEpoch++
	a := r.assignment(1)
	a.Leader, a.Replicas, a.ISR, a.Limits.MinInsyncReplicas = leader, []event.NodeID{1, 2, 3}, isr, 2
	r.step(event.Event{
		Kind: event.KindMessage, From: event.MetadataManager,
		Body: &event.ShardAssign{Assign: []event.Assignment{a}, BrokerEpoch: r.broker},
	})
}

func TestReplicationStats_TrackISRAndLag(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 2)
	r.setISR(1, 1, 2, 3)
	r.produce(1, 0, 1, batch(3, 100, -1, 0), 1)
	r.drainIO()
	fetch := func(node event.NodeID, offset int64) {
		st := event.ReplicaState{
			TP: partitionOf(1), LeaderEpoch: r.epoch, Offset: offset, Flushed: offset, LastEpoch: r.epoch,
		}
		if offset == 0 {
			st.LastEpoch = -1
		}
		r.step(event.Event{
			Kind: event.KindMessage, From: event.MetadataManager,
			Body: &event.ReplicaFetch{Node: node, MaxWait: event.Second, Partitions: []event.ReplicaState{st}},
		})
		r.drainIO()
	}
	expect := func(when string, want ReplicationStats) {
		t.Helper()
		r.wait(r.s.cfg.Lag / isrChecksPerLag)
		if got := r.s.Stats(); got.Replication != want || got.Stopped.Total > 0 {
			t.Errorf("%s: %+v", when, got.Replication)
		}
	}
	expect("before any fetch", ReplicationStats{Led: 2})
	fetch(2, 0)
	fetch(3, 3)
	expect("follower 2 is empty", ReplicationStats{Led: 2, Lag: 3})
	r.setISR(1, 1, 3)
	expect("follower 2 left the ISR", ReplicationStats{Led: 2, UnderReplicated: 1, Lag: 3, Shrinks: 1})
	r.setISR(1, 1)
	expect("follower 3 left the ISR", ReplicationStats{Led: 2, UnderReplicated: 1, UnderMinISR: 1, Lag: 3, Shrinks: 2})
	fetch(2, 3)
	r.setISR(1, 1, 2)
	expect("follower 2 rejoined", ReplicationStats{Led: 2, UnderReplicated: 1, Shrinks: 2, Expansions: 1})
	r.epoch++
	r.setISR(2, 1, 2)
	expect("node 2 became leader", ReplicationStats{Led: 1, Followed: 1, Shrinks: 2, Expansions: 1})
}
