package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// K-9: a leader or controller hands over promptly before it stops, and no acknowledged record is lost.
func TestControlledShutdown_MovesLeadership(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	tp := c.createOn("a", 1, 2, 3)
	var want []string
	for round := range 6 {
		leaver := c.at(c.partition("a").Leader)
		if round%2 == 1 {
			leaver = c.controller()
		}
		n := leaver.broker.manager.node
		want = append(want, fmt.Sprint(round))
		c.write("a", want[round])
		stopAt := leaver.now
		leaver.step(event.Event{Kind: event.KindStop})
		c.run(func() bool { return leaver.halted != nil })
		if leaver.halted.Halt != event.HaltClean || leaver.now > stopAt+event.Second {
			t.Fatalf("round %d: broker %d stopped after %s with %+v, want a clean halt within 1s",
				round, n, leaver.now-stopAt, leaver.halted)
		}
		leaver.down = true
		if p := c.partition("a"); p.Leader == n || p.Leader == event.NoNode || slices.Contains(p.ISR, n) {
			t.Errorf("round %d: broker %d stopped without handing over: %+v", round, n, p)
		}
		leader := c.at(c.partition("a").Leader)
		c.run(func() bool {
			held, _ := leader.broker.Replica(tp)
			return held.Replica.HighWatermark() == held.Log.End()
		})
		if got := leader.fetch("a", 0, 0); !slices.Equal(got, want) {
			t.Errorf("round %d: %q, want %q", round, got, want)
		}
		leaver.boot()
		c.run(c.ready)
		c.run(func() bool { return len(c.partition("a").ISR) == 3 })
	}
}

// A broker that waits for its shards to stop must not use a core for that.
func TestControlledShutdown_IdlesWhileShardsStop(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	mm := c.controller().broker.manager
	var out event.Buf
	mm.stopShards(&out)
	ticks := 0
	for end := mm.now + 5*event.Second; mm.NextDeadline() < end && ticks < 1000; ticks++ {
		mm.Step(&event.Event{Kind: event.KindTick, Now: max(mm.now, mm.NextDeadline()), Wall: mm.wall}, &out)
	}
	if ticks == 1000 {
		t.Errorf("the deadline %s stays due at %s", mm.NextDeadline(), mm.now)
	}
}

// A waiting client gets a leader hint before its connection closes.
func TestControlledShutdown_RedirectsClients(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.createOn("a", 1, 2, 3)
	w := c.at(1)
	wait := w.send(&event.Fetch{ReplicaID: -1, MaxWaitMs: 60_000, MinBytes: 1, MaxBytes: 1000,
		Partitions: []event.FetchPartition{
			{Name: "a", CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 1000},
		}})
	w.step(event.Event{Kind: event.KindStop})
	c.run(func() bool { return w.halted != nil })
	r, ok := w.replies[wait].(*event.FetchReply)
	if !ok || r.Partitions[0].Code != event.CodeNotLeaderOrFollower ||
		r.Partitions[0].Leader.Node != c.partition("a").Leader {
		t.Errorf("%+v; the partition is %+v", r, c.partition("a"))
	}
}

// Shutdown is prompt even if the other brokers are down or shutting down too.
func TestControlledShutdown_FinishesWithoutPeers(t *testing.T) {
	for _, gone := range []int{0, 1, 2} {
		c := newCluster(t, 3)
		c.start()
		c.createOn("a", 1, 2, 3)
		for _, w := range c.all[:gone] {
			c.kill(w, false)
		}
		stopAt := c.all[0].now
		for _, w := range c.all[gone:] {
			w.step(event.Event{Kind: event.KindStop})
		}
		c.run(func() bool { return !slices.ContainsFunc(c.all[gone:], func(w *world) bool { return w.halted == nil }) })
		t.Logf("%d of 3 stopped within %s", 3-gone, c.all[0].now-stopAt)
		for _, w := range c.all[gone:] {
			if w.halted.Halt != event.HaltClean || w.now > stopAt+event.Second {
				t.Errorf("%d brokers down: got %+v after %s, want a clean halt within 1s", gone, w.halted, w.now-stopAt)
			}
		}
	}
}

// A delayed request of a broker's previous process must not apply to the next one, which would never exit, and so never
// become active again.
func TestControlledShutdown_DoesNotOutlastItsRegistration(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	n, _ := c.others()
	w, controller := c.at(n), c.controller().broker.manager
	delayed := w.broker.manager.newHeartbeat()
	delayed.WantShutdown = true

	c.kill(w, false)
	w.boot()
	c.run(func() bool { return w.broker.manager.phase == registering && !controller.active.IsIdle() })
	if b := controller.image.Broker(n); b.Epoch != delayed.Epoch || !b.IsActive() {
		t.Fatalf("got %+v while the new registration is uncommitted, want the old one to be active", b)
	}
	controller.active.OnHeartbeat(controller.controllerInput(), peerConn(n), delayed)
	c.wait(5 * event.Second)

	if b := controller.image.Broker(n); b.Epoch == delayed.Epoch || !b.IsActive() {
		t.Errorf("got %+v, want a new and active registration", b)
	}
}

// A broker may be stopped before it has found its cluster.
func TestShutdown_EndsDiscovery(t *testing.T) {
	w := newCluster(t, 3).at(2)
	w.boot()
	mm := w.broker.manager
	for mm.phase != discovering {
		done := w.completions[0]
		w.completions = w.completions[1:]
		w.step(done)
	}
	var out event.Buf
	mm.stopShards(&out)
	later := mm.now + 5*discoveryInterval
	mm.Step(&event.Event{Kind: event.KindTick, Now: later, Wall: mm.wall}, &out)
	if due := mm.NextDeadline(); due <= later {
		t.Errorf("the deadline %s stays due at %s", due, later)
	}
}

// Every electable replica must have the records, although one follower was behind when all were told to stop.
func TestControlledShutdown_OfAllBrokersKeepsLeaderAcks(t *testing.T) {
	for _, replicas := range [][]event.NodeID{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		for _, behind := range replicas[1:] {
			c := newCluster(t, 3)
			c.start()
			tp := c.createOn("a", replicas...)
			c.write("a", "committed")
			var delayed []packet
			runWithDelay := func(done func() bool) {
				c.run(func() bool {
					c.packets = slices.DeleteFunc(c.packets, func(p packet) bool {
						_, isRecords := p.body.(*event.ReplicaFetched)
						if isRecords && p.to == behind {
							delayed = append(delayed, p)
						}
						return isRecords && p.to == behind
					})
					return done()
				})
			}
			allHalted := func() bool {
				for _, w := range c.all {
					w.down = w.halted != nil
				}
				return !slices.ContainsFunc(c.all, func(w *world) bool { return !w.down })
			}
			leader := c.at(replicas[0])
			id := leader.send(&event.Produce{Acks: 1, TimeoutMs: 1000, Partitions: []event.ProducePartition{
				{Name: "a", Batch: batch("acknowledged")},
			}})
			runWithDelay(func() bool { return leader.replies[id] != nil })
			for _, w := range c.all {
				w.step(event.Event{Kind: event.KindStop})
			}
			stopAt := leader.now
			runWithDelay(func() bool { return allHalted() || leader.now > stopAt+500*event.Millisecond })
			c.packets = append(delayed, c.packets...)
			c.run(allHalted)
			if took := leader.now - stopAt; took > 2*event.Second {
				t.Errorf("replicas %v, %d behind: the stop took %s, want at most 2s", replicas, behind, took)
			}
			for _, w := range c.all {
				w.down = false // The newest image may be on any of them.
			}
			for _, n := range slices.Concat(c.partition("a").ISR, c.partition("a").ELR) {
				if held, _ := c.at(n).broker.Replica(tp); held.Log.Flushed() != 2 {
					t.Errorf("replicas %v: broker %d has %d records, want 2", replicas, n, held.Log.Flushed())
				}
			}
		}
	}
}

// The last broker to stop has no controller, so the others take it for failed if they return without it.
func TestControlledShutdown_InSequenceKeepsLeaderAcks(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	tp := c.createOn("a", 3, 2, 1)
	c.write("a", "committed")
	leader := c.at(3)
	var sent []event.RequestID
	for _, w := range c.all {
		next := leader.now
		produceUntil := func(done func() bool) {
			c.run(func() bool {
				if leader.now >= next && leader.halted == nil {
					next = leader.now + event.Millisecond
					sent = append(sent, leader.send(&event.Produce{
						Acks: 1, TimeoutMs: 1000, Partitions: []event.ProducePartition{{Name: "a", Batch: batch("x")}},
					}))
				}
				return done()
			})
		}
		stopAt := leader.now + 50*event.Millisecond
		produceUntil(func() bool { return leader.now >= stopAt })
		w.step(event.Event{Kind: event.KindStop})
		produceUntil(func() bool { return w.halted != nil })
		w.down = true
	}
	var acknowledged int64
	for _, id := range sent {
		if r, ok := leader.replies[id].(*event.ProduceReply); ok && r.Partitions[0].Code == event.CodeNone {
			acknowledged++
		}
	}
	c.at(1).boot()
	c.at(2).boot()
	c.run(func() bool { return c.ready() && c.partition("a").Leader == 2 })
	if held, _ := c.at(2).broker.Replica(tp); acknowledged == 0 || held.Log.End() < 1+acknowledged {
		t.Errorf("the new leader has %d records, want %d and more than one", held.Log.End(), 1+acknowledged)
	}

	leader.boot()
	c.run(func() bool { return c.ready() && len(c.partition("a").ISR) == 3 })
	if got := c.at(2).broker.manager.publisher.votersStopped; got != event.QuorumHasSpare {
		t.Errorf("got state %d after all brokers have returned, want %d", got, event.QuorumHasSpare)
	}
}

// C-23: a partition waits for its stopped leader only if that may have the sole copy of an acknowledged record.
func TestControlledShutdown_AwaitsOnlyUncommittedLeaderAcks(t *testing.T) {
	for name, x := range map[string]struct {
		prepare func(*cluster)
		leader  event.NodeID
	}{
		"acks=1 in another topic": {func(c *cluster) { c.stop(2) }, 2},
		"committed acks=1": {func(c *cluster) {
			c.writeWithLeaderAck(3, "a")
			c.write("a", "later")
			c.stop(2)
		}, 2},
		"uncommitted acks=all": {func(c *cluster) {
			c.kill(c.at(2), false)
			c.at(3).send(produceTo("a", -1))
			c.run(func() bool { return len(c.partition("a").ISR) == 1 })
		}, 2},
		"uncommitted acks=1":                  {ackBelowMinISR, event.NoNode},
		"uncommitted acks=1 before a restart": {ackBeforeRestart, event.NoNode},
	} {
		t.Run(name, func(t *testing.T) {
			if got := leaderAfterStops(t, x.prepare); got != x.leader {
				t.Errorf("got leader %d, want %d", got, x.leader)
			}
		})
	}
}

func ackBelowMinISR(c *cluster) {
	c.stop(2)
	c.writeWithLeaderAck(3, "a")
}

func ackBeforeRestart(c *cluster) {
	ackBelowMinISR(c)
	c.kill(c.at(3), false)
	c.at(3).boot()
	c.run(func() bool { return c.ready() && c.partition("a").Leader == 3 })
}

// leaderAfterStops has broker 3 lead the topic "a", and calls prepare, which must take its follower 2 down. The leader
// then takes a write with acks=1 for another topic, and stops. The result is the leader after the follower's return.
func leaderAfterStops(t *testing.T, prepare func(*cluster)) event.NodeID {
	c := startWithVoters(t, 3, 1)
	c.createOn("a", 3, 2)
	c.createOn("other", 3, 1)
	c.write("a", "committed")
	prepare(c)
	c.writeWithLeaderAck(3, "other")
	c.stop(3)
	c.at(2).boot()
	c.run(c.ready)
	c.wait(5 * event.Second)
	return c.partition("a").Leader
}

// stop stops broker n cleanly, and lets the others learn of that.
func (c *cluster) stop(n event.NodeID) {
	w := c.at(n)
	w.step(event.Event{Kind: event.KindStop})
	c.run(func() bool { return w.halted != nil })
	w.down = true
	c.wait(event.Second)
}

func (c *cluster) writeWithLeaderAck(leader event.NodeID, topic string) {
	c.t.Helper()
	c.run(func() bool {
		return call[*event.ProduceReply](c.at(leader), produceTo(topic, 1)).Partitions[0].Code == event.CodeNone
	})
}

func produceTo(topic string, acks int16) *event.Produce {
	return &event.Produce{
		Acks: acks, TimeoutMs: 1000, Partitions: []event.ProducePartition{{Name: topic, Batch: batch("x")}},
	}
}

// produceAt sends one write to w, and returns its result. The timeout is longer than any wait for a follower.
func (c *cluster) produceAt(w *world, topic string, acks int16) event.Code {
	request := produceTo(topic, acks)
	request.TimeoutMs = 30_000
	id := w.send(request)
	c.run(func() bool { return w.replies[id] != nil })
	return w.replies[id].(*event.ProduceReply).Partitions[0].Code
}

// A leader without a controller acknowledges acks=1 if it last knew of a spare voter, and otherwise redirects it.
func TestCutOffLeader_RespondsToLeaderAcks(t *testing.T) {
	for hadSpare, want := range map[bool]event.Code{true: event.CodeNone, false: event.CodeNotLeaderOrFollower} {
		c := newCluster(t, 3)
		c.start()
		c.createOn("a", 3, 2, 1)
		c.write("a", "committed")
		if !hadSpare {
			c.stop(1)
			c.wait(event.Second)
		}
		c.kill(c.at(1), false)
		c.kill(c.at(2), false)
		if got := c.produceAt(c.at(3), "a", 1); got != want {
			t.Errorf("with a spare voter %t: got %v, want %v", hadSpare, got, want)
		}
	}
}

// newClusterWithoutQuorum returns a cluster in which only broker 3 runs. It leads topic "a", which has one record, and
// last knew of no spare voter.
func newClusterWithoutQuorum(t *testing.T) (*cluster, event.TP) {
	c := newCluster(t, 3)
	c.start()
	tp := c.createOn("a", 3, 2, 1)
	c.write("a", "committed")
	c.stop(1)
	c.kill(c.at(1), false)
	c.kill(c.at(2), false)
	return c, tp
}

// A producer without an ID retries each redirected write, and the leader cannot recognize the retry.
func TestCutOffLeader_DoesNotAppendRetries(t *testing.T) {
	for _, acks := range []int16{1, -1} {
		c, tp := newClusterWithoutQuorum(t)
		leader := c.at(3)
		for range 5 {
			if got := c.produceAt(leader, "a", acks); got != event.CodeNotLeaderOrFollower {
				t.Fatalf("acks=%d: got %v, want %v", acks, got, event.CodeNotLeaderOrFollower)
			}
		}
		if held, _ := leader.broker.Replica(tp); held.Log.End() != 2 {
			t.Errorf("acks=%d: the log ends at %d after one write and five attempts of another, want 2",
				acks, held.Log.End())
		}
	}
}

// A handover holds acks=1 writes until the controller decides it, which may never happen.
func TestCutOffLeader_RedirectsWritesThatAHandoverHolds(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	tp := c.createOn("a", 3, 2, 1)
	c.write("a", "committed")
	leader := c.at(3)
	leader.send(&event.AlterPartitionReassignments{TimeoutMs: 20_000, Partitions: []event.Reassignment{
		{PartitionNamed: event.PartitionNamed{Name: "a"}, Replicas: []event.NodeID{2, 1}},
	}})
	c.run(func() bool {
		held, _ := leader.broker.Replica(tp)
		return held.Replica.Assignment().Handover.Pending
	})
	c.kill(c.at(1), false)
	c.kill(c.at(2), false)
	c.wait(event.Second)
	if got := c.produceAt(leader, "a", 1); got != event.CodeNotLeaderOrFollower {
		t.Errorf("got %v, want %v", got, event.CodeNotLeaderOrFollower)
	}
}

// A flush that hangs keeps the high watermark at the flushed end, although writes wait for a commit.
func TestCutOffLeader_RedirectsWhileItsDiskHangs(t *testing.T) {
	for _, acks := range []int16{1, -1} {
		c, tp := newClusterWithoutQuorum(t)
		c.wait(3 * event.Second)
		leader := c.at(3)
		leader.hold = true
		for range 3 {
			if got := c.produceAt(leader, "a", acks); got != event.CodeNotLeaderOrFollower {
				t.Fatalf("acks=%d: got %v, want %v", acks, got, event.CodeNotLeaderOrFollower)
			}
		}
		if held, _ := leader.broker.Replica(tp); held.Log.End() != 2 {
			t.Errorf("acks=%d: the log ends at %d, want 2", acks, held.Log.End())
		}
	}
}

// A redirect closes the connection. If it came at once, a producer that also writes to a working partition would
// never get those acknowledgements.
func TestCutOffLeader_AcknowledgesOtherPartitionsFirst(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.createOn("stalled", 3, 2, 1)
	c.createOn("working", 3)
	c.write("stalled", "committed")
	c.write("working", "committed")
	c.kill(c.at(1), false)
	c.kill(c.at(2), false)
	leader := c.at(3)
	c.produceAt(leader, "stalled", -1)
	leader.conn += 2
	earlier := leader.send(produceTo("working", -1))
	c.produceAt(leader, "stalled", -1)
	if leader.replies[earlier] == nil {
		t.Error("the redirect came before the acknowledgement of an earlier request, want it after")
	}
}

// A write that a cut-off leader has refused must not make the partition wait for that leader after a clean stop.
func TestCutOffLeader_DoesNotCountARefusalAsAnAcknowledgement(t *testing.T) {
	c := startWithVoters(t, 3, 1)
	c.createOn("a", 3, 2)
	c.createOn("other", 3, 1)
	c.write("a", "committed")
	leader := c.at(3)
	c.kill(c.at(2), false)
	c.kill(c.at(1), false)
	c.produceAt(leader, "a", -1)
	c.at(1).boot()
	for len(c.partition("a").ISR) != 1 {
		leader.conn += 2
		c.produceAt(leader, "a", 1)
	}
	c.wait(event.Second)
	c.writeWithLeaderAck(3, "other")
	c.stop(3)
	c.at(2).boot()
	c.run(c.ready)
	c.wait(5 * event.Second)
	if got := c.partition("a").Leader; got != 2 {
		t.Errorf("the leader is %d, want 2", got)
	}
}
