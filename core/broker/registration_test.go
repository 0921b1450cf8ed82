package broker

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A broker with a new disk is rejected while its previous incarnation may be alive. A delayed rejection must not halt
// it.
func TestCluster_ALateRefusalEndsNobody(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	victim := c.at(1 + c.controller().broker.home.node%3)
	c.kill(victim, true)
	victim.boot()
	var first event.Body // the first registration response; later ones are delayed
	var late []letter
	begun := victim.now
	c.run(func() bool {
		c.mail = slices.DeleteFunc(c.mail, func(l letter) bool {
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
	c.mail = append(late, c.mail...)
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
		boss := c.controller()
		first := c.at(1 + boss.broker.home.node%3)
		home := first.broker.home
		second := home.life.Registration(home.cluster, []event.UUID{{1, 2, 3}})
		second.Incarnation, second.Previous = event.UUID{4, 5, 6}, home.image.Broker(home.node).Epoch
		if dead {
			c.kill(first, false)
			c.stale[home.node] = true // prevent immediate crash detection
		}
		var codes []event.Code
		for begun := boss.now; len(codes) == 0 || codes[len(codes)-1] == event.CodeBrokerIDNotRegistered; {
			codes = append(codes, ask[*event.RegisterBrokerReply](boss, second).Code)
			if waited := boss.now - begun; waited > 3*home.times.session {
				t.Fatalf("dead: %v, undecided after %v", dead, waited)
			}
			next := boss.now + 100*event.Millisecond
			c.run(func() bool { return boss.now >= next })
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
