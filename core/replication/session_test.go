package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A follower's sessions, a regular and a catch-up one for each shard, use different connections, so their requests
// arrive in any order.
func TestPositions_AreKeptPerSession(t *testing.T) {
	regular, catchUp := &session{node: 2}, &session{node: 2, catchUp: true}
	p := &Partition{positions: []followerPosition{{session: regular}}}
	if p.position(catchUp) != nil {
		t.Fatal("one session found the position of the other")
	}
	p.clearPositions(catchUp)
	if len(p.positions) != 1 {
		t.Fatal("a late request in one session removed the position of the other")
	}
	p.clearPositions(&session{node: 2, shard: 1})
	if len(p.positions) != 1 {
		t.Fatal("a late request from the follower's previous shard removed the position of its current one")
	}
	p.clearPositions(&session{node: 2})
	if len(p.positions) != 0 {
		t.Error("a new session kept the position of the one that it replaced")
	}
}

// A future replica may take over only when it has the leader's log start offset, and no write may come to carry it.
func TestTrim_ReachesTheFutureOfAnOnlyReplica(t *testing.T) {
	c := newCluster(1)
	leader := c.node(1)
	c.assignment.Futures = []event.FutureReplica{{Node: 1, Shard: 1}}
	c.elect(1, 1)
	leader.append(batchOf(-1, "a"))
	c.run(event.Millisecond)
	fetch := &event.ReplicaFetch{
		Node: 1, BrokerEpoch: leader.brokerEpoch, From: 1, MaxWait: event.Second, MaxBytes: testUnit,
		Partitions: []event.ReplicaState{{TP: testTP, Offset: 1, Flushed: 1, HighWatermark: 1, Stream: 1}},
	}
	request := &event.Event{RequestID: event.RequestID{Conn: 1}}
	leader.step(func(out *event.Buf) { leader.set.OnFetch(request, fetch, out) })

	c.latency = 10 * event.Second // The response stays in flight, where the test finds it.
	leader.step(func(out *event.Buf) { leader.set.Trim(leader.p, 1, out) })
	c.run(100 * event.Millisecond)
	for _, x := range c.packets {
		if m, ok := x.body.(*event.ReplicaFetched); ok && len(m.Partitions) == 1 && m.Partitions[0].LogStart == 1 {
			return
		}
	}
	t.Error("the future replica got no response with the log start offset 1")
}
