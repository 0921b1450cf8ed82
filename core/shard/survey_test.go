package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// place tells the shard who has topic 1, and who of them is in sync.
func (r *rig) place(leader event.NodeID, isr ...event.NodeID) {
	r.part++
	a := r.assignment(1)
	a.Leader, a.Replicas, a.ISR, a.Limits.MinInsyncReplicas = leader, []event.NodeID{1, 2, 3}, isr, 2
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ShardAssign{Assign: []event.Assignment{a}, BrokerEpoch: r.broker}})
}

// What operators watch of replicas follows assignments and followers, without a question to anybody.
func TestSurvey_SaysHowReplicasStand(t *testing.T) {
	r := newRig(t)
	r.boot()
	r.assign(true, 2)
	r.place(1, 1, 2, 3)
	r.produce(1, 0, 1, batch(3, 100, -1, 0), 1)
	r.settle()
	fetch := func(node event.NodeID, offset int64) {
		st := event.ReplicaState{TP: partitionOf(1), LeaderEpoch: r.epoch, Offset: offset, Flushed: offset, LastEpoch: r.epoch}
		if offset == 0 {
			st.LastEpoch = -1
		}
		r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ReplicaFetch{Node: node, MaxWait: event.Second, Partitions: []event.ReplicaState{st}}})
		r.settle()
	}
	expect := func(when string, want Survey) {
		t.Helper()
		r.wait(r.s.cfg.Lag / insyncPeriod)
		if got := r.s.Stats(); got.Survey != want || len(got.Stopped) > 0 {
			t.Errorf("%s: %+v", when, got.Survey)
		}
	}
	expect("nobody has fetched", Survey{Led: 2})
	fetch(2, 0)
	fetch(3, 3)
	expect("one lacks everything", Survey{Led: 2, Lag: 3})
	r.place(1, 1, 3)
	expect("it is not in sync any more", Survey{Led: 2, Thin: 1, Lag: 3, Shrinks: 1})
	r.place(1, 1)
	expect("nor is the other one", Survey{Led: 2, Thin: 1, Short: 1, Lag: 3, Shrinks: 2})
	fetch(2, 3)
	r.place(1, 1, 2)
	expect("it has caught up", Survey{Led: 2, Thin: 1, Shrinks: 2, Expansions: 1})
	r.epoch++
	r.place(2, 1, 2)
	expect("it leads", Survey{Led: 1, Followed: 1, Shrinks: 2, Expansions: 1})
}
