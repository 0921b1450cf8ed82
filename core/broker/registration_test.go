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
