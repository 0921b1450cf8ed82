package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// slowLink delays the responses to one broker's metadata fetches by their size. They arrive in order and never time
// out, because a connection extends its timeout while it receives bytes.
type slowLink struct {
	to       event.NodeID
	perByte  event.Time
	queue    []packet
	arrivals []event.Time
	freeAt   event.Time
	sent     int // bytes of records and snapshots
}

// take queues p if it travels on the link, and reports whether it does.
func (l *slowLink) take(p packet, now event.Time) bool {
	body, ok := p.body.(*event.Packet)
	if !ok || p.to != l.to {
		return false
	}
	var payload []byte
	switch m := body.Message.(type) {
	case event.FetchSnapshotReply:
		payload = m.Bytes
	case event.QuorumFetchReply:
		payload = slices.Concat(m.Records...)
	default:
		return false
	}
	l.sent += len(payload)
	l.freeAt = max(l.freeAt, now) + event.Time(len(payload))*l.perByte
	l.queue = append(l.queue, p)
	l.arrivals = append(l.arrivals, l.freeAt)
	return true
}

// catchUp restarts a broker that has missed the creation of many topics. It returns the bytes that the broker has
// fetched when it is ready.
func catchUp(t *testing.T, fromSnapshot bool, perByte event.Time) int {
	t.Helper()
	c := newCluster(t, 3)
	for _, w := range c.all {
		change := w.change
		w.change = func(cfg *Config) {
			change(cfg)
			cfg.SnapshotPiece = 8000
			cfg.SnapshotBytes = 1 << 30
			if fromSnapshot {
				cfg.SnapshotBytes = 1 << 10
			}
		}
	}
	c.start()
	leader := c.controller()
	link := slowLink{to: 1 + leader.broker.manager.node%3, perByte: perByte}
	c.kill(c.at(link.to), false)
	for i := range 120 {
		c.create(leader, fmt.Sprint("t", i), 2)
	}
	c.at(link.to).boot()

	for deadline := leader.now + 300*event.Second; !c.ready(); {
		if leader.now > deadline {
			t.Fatalf("the broker is not ready after it has been sent %d bytes", link.sent)
		}
		c.packets = slices.DeleteFunc(c.packets, func(p packet) bool { return link.take(p, leader.now) })
		next := leader.now + event.Second
		if len(link.queue) > 0 {
			next = link.arrivals[0]
		}
		if next <= leader.now {
			c.deliver(link.queue[0])
			link.queue = link.queue[1:]
			link.arrivals = link.arrivals[1:]
		} else if !c.step(next) {
			c.setClock(next)
		}
	}
	return link.sent
}

func TestCluster_CatchesUpOverSlowLink(t *testing.T) {
	for _, fromSnapshot := range []bool{false, true} {
		needed := catchUp(t, fromSnapshot, 0)
		for _, micros := range []event.Time{60, 100, 150} {
			t.Run(fmt.Sprintf("snapshot=%t/%d us per byte", fromSnapshot, micros), func(t *testing.T) {
				if sent := catchUp(t, fromSnapshot, micros*event.Microsecond); sent > 3*needed {
					t.Errorf("the broker was sent %d bytes, want at most 3 times the %d that it needs", sent, needed)
				}
			})
		}
	}
}
