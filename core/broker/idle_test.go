package broker

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A follower retries a metadata fetch whose response is late. It must then return to one fetch in flight, which is
// five per second when idle.
func TestCluster_LateResponseDoesNotMultiplyFetches(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	begun, requests, late := c.at(1).now, map[[2]uint64]bool{}, []packet(nil)
	c.run(func() bool {
		took := c.at(1).now - begun
		c.packets = slices.DeleteFunc(c.packets, func(l packet) bool {
			p, ok := l.body.(*event.Packet)
			if !ok {
				return false
			}
			if _, fetches := p.Message.(event.QuorumFetch); fetches && l.isRequest && took > 2*event.Second {
				requests[[2]uint64{uint64(l.from), l.requestID.Seq}] = true
			}
			_, isReply := p.Message.(event.QuorumFetchReply)
			holds := isReply && took < 700*event.Millisecond
			if holds {
				late = append(late, l)
			}
			return holds
		})
		if took >= 700*event.Millisecond {
			c.packets, late = append(late, c.packets...), nil
		}
		return took > 12*event.Second
	})
	if n := len(requests); n < 80 || n > 105 {
		t.Errorf("two followers sent %d fetches in 10s, want 80 to 105", n)
	}
}
