package broker

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A broker with a new disk is rejected while its previous incarnation may be alive. A delayed rejection must not halt
// it.
func TestCluster_LateRejectionDoesNotHalt(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	victim := c.at(1 + c.controller().broker.manager.node%3)
	c.kill(victim, true)
	victim.boot()
	var first event.Body // the first registration response; later ones are delayed
	var late []packet
	begun := victim.now
	c.run(func() bool {
		c.packets = slices.DeleteFunc(c.packets, func(l packet) bool {
			r, ok := l.body.(*event.RegisterBrokerReply)
			if ok && first == nil {
				first = r
			}
			if !ok || r == first {
				return false
			}
			if r.Code != event.CodeNone {
				late = append(late, l)
			}
			return true
		})
		return victim.now > begun+10*event.Second
	})
	if len(late) == 0 {
		t.Fatal("test setup: no rejection was delayed")
	}
	c.packets = append(late, c.packets...)
	c.run(func() bool { return c.ready() || victim.halted != nil })
	if victim.halted != nil {
		t.Errorf("broker halted: %s", victim.halted.Text)
	}
}

// A second process with the same ID is told to retry until the controller knows whether the first is alive.
func TestCluster_TwoProcessesWithOneID(t *testing.T) {
	for _, dead := range []bool{false, true} {
		c := newCluster(t, 3)
		c.start()
		controller := c.controller()
		first := c.at(1 + controller.broker.manager.node%3)
		meta := first.broker.manager
		second := meta.lifecycle.Registration(meta.cluster, []event.UUID{{1, 2, 3}})
		second.Incarnation, second.Previous = event.UUID{4, 5, 6}, meta.image.Broker(meta.node).Epoch
		if dead {
			c.kill(first, false)
			c.stale[meta.node] = true // prevent immediate crash detection
		}
		var codes []event.Code
		for begun := controller.now; len(codes) == 0 || codes[len(codes)-1] == event.CodeBrokerIDNotRegistered; {
			codes = append(codes, call[*event.RegisterBrokerReply](controller, second).Code)
			if waited := controller.now - begun; waited > 3*meta.times.session {
				t.Fatalf("dead: %v, undecided after %v", dead, waited)
			}
			next := controller.now + 100*event.Millisecond
			c.run(func() bool { return controller.now >= next })
		}
		want := event.CodeDuplicateBrokerRegistration
		if dead {
			want = event.CodeNone
		}
		if len(codes) < 2 || codes[len(codes)-1] != want {
			t.Errorf("dead=%v: unexpected response codes %v", dead, codes)
		}
	}
}

// claimID lets two further processes take turns in claiming the ID of broker 2. reported asks the controller.
func claimID(t *testing.T) (c *cluster, reported func() []event.Duplicate) {
	c = newCluster(t, 3)
	c.start()
	controller, meta := c.controller(), c.at(2).broker.manager
	reported = func() []event.Duplicate {
		return call[*event.DescribeQuorumReply](controller, &event.DescribeQuorum{}).Duplicates
	}
	for round := range 2 {
		if got := reported(); len(got) > 0 {
			t.Errorf("round %d: got %v, want no duplicate before one is refused", round, got)
		}
		for i, host := range []string{"a", "b"} {
			q := meta.lifecycle.Registration(meta.cluster, []event.UUID{{1, 2, byte(i)}})
			q.Incarnation, q.Endpoints = event.UUID{4, 5, byte(i)}, []event.Endpoint{{Host: host, Port: 1}}
			call[*event.RegisterBrokerReply](controller, q)
		}
		next := controller.now + 2*meta.times.session
		c.run(func() bool { return controller.now >= next })
	}
	return c, reported
}

func TestCluster_ReportsDuplicatesForAWhile(t *testing.T) {
	c, reported := claimID(t)
	want := []event.Duplicate{{Node: 2, Address: "a:1"}, {Node: 2, Address: "b:1"}}
	if got := reported(); !slices.Equal(got, want) {
		t.Errorf("got the duplicates %v, want %v", got, want)
	}
	for range 12 {
		next := c.at(1).now + 10*event.Second
		c.run(func() bool { return c.at(1).now >= next })
	}
	if got := reported(); len(got) > 0 {
		t.Errorf("got %v two minutes after their last attempts, want none", got)
	}
}

// The copy has not reached its original, which stays registered until it has exited.
func TestCluster_ControllerRefusesACopy(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	controller := c.controller()
	meta := c.at(1 + controller.broker.manager.node%3).broker.manager
	second := meta.lifecycle.Registration(meta.cluster, meta.directories())
	second.Incarnation, second.Previous = event.UUID{4, 5, 6}, meta.image.Broker(meta.node).Epoch
	for _, want := range []event.Code{event.CodeBrokerIDNotRegistered, event.CodeDuplicateBrokerRegistration} {
		if got := call[*event.RegisterBrokerReply](controller, second); got.Code != want || !got.Copy {
			t.Errorf("got the response %+v, want %s for a copy", got, want)
		}
		next := controller.now + 2*meta.times.session
		c.run(func() bool { return controller.now >= next })
	}
}

// The original of a copy may be far away, where a new connection and a request take more than half a second.
func TestCluster_StartupWaitsForADistantOriginal(t *testing.T) {
	const roundTrips = 600 * event.Millisecond
	c := newCluster(t, 3)
	c.start()
	victim := c.at(1 + c.controller().broker.manager.node%3)
	id := victim.broker.manager.node
	c.kill(victim, false)
	victim.boot()
	claimed := event.Never
	c.run(func() bool {
		c.packets = slices.DeleteFunc(c.packets, func(l packet) bool {
			isClaim := l.isRequest && l.from == id && l.to == id
			if isClaim {
				claimed = min(claimed, victim.now)
			}
			return isClaim
		})
		return victim.broker.manager.log != nil
	})
	if claimed == event.Never {
		t.Fatal("got no claim before the broker joined the quorum, want one")
	}
	if got := victim.now - claimed; got < roundTrips {
		t.Errorf("the broker joined the quorum %v after an unanswered claim, want at least %v", got, roundTrips)
	}
}
