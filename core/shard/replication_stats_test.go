package shard

import (
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replication"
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
	expect := func(when string, want replication.Stats) {
		t.Helper()
		r.wait(r.replication.Lag / 16) // This is the interval of ISR checks.
		if got := r.s.Stats().Replication; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", when, got, want)
		}
	}
	expect("before any fetch", replication.Stats{Led: 2})
	fetch(2, 0)
	fetch(3, 3)
	expect("follower 2 is empty", replication.Stats{Led: 2, Lag: 3})
	r.setISR(1, 1, 3)
	expect("follower 2 left the ISR", replication.Stats{Led: 2, UnderReplicated: 1, Lag: 3, Shrinks: 1})
	r.setISR(1, 1)
	expect("follower 3 left the ISR", replication.Stats{Led: 2, UnderReplicated: 1, UnderMinISR: 1, Lag: 3, Shrinks: 2})
	fetch(2, 3)
	r.setISR(1, 1, 2)
	expect("follower 2 rejoined", replication.Stats{Led: 2, UnderReplicated: 1, Shrinks: 2, Expansions: 1})
	r.epoch++
	r.setISR(2, 1, 2)
	expect("node 2 became leader", replication.Stats{Led: 1, Followed: 1, Shrinks: 2, Expansions: 1})
}

// The trash changes without an epoch. Its replicas count by their bytes, and not by their roles.
func TestReplicationStats_OmitTheTrash(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	b := batch(3, 100, -1, 0)
	r.produce(1, 0, 1, b, 1)
	r.drainIO()
	expect := func(when string, led, bytes int) {
		t.Helper()
		if got := r.s.Stats(); got.Replication.Led != led || got.TrashBytes != int64(bytes) {
			t.Errorf("%s: got %d led partitions and %d bytes of trash, want %d and %d",
				when, got.Replication.Led, got.TrashBytes, led, bytes)
		}
	}
	deleted := r.assignment(1)
	deleted.Deleted = true
	r.assignOnly(deleted)
	expect("deleted", 0, len(b))
	r.assignOnly(r.assignment(1))
	expect("restored", 1, 0)
	r.assignOnly(deleted)
	expect("deleted again", 0, len(b))
	r.assign(true)
	expect("purged", 0, 0)
}
