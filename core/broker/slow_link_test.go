package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A broker must be able to download a metadata snapshot, even if a full piece is slow to arrive. Responses arrive in
// order and never time out, because a connection extends its timeout while it receives bytes.
func TestCluster_DownloadsSnapshotOverSlowLink(t *testing.T) {
	const piece = 1000
	for _, ms := range []event.Time{350, 450, 900, 1200, 10_000} {
		t.Run(fmt.Sprint(int64(ms), " ms per piece"), func(t *testing.T) {
			c := newCluster(t, 3)
			for _, w := range c.all {
				change := w.change
				w.change = func(cfg *Config) {
					change(cfg)
					cfg.SnapshotBytes, cfg.SnapshotPiece = 1<<10, piece
				}
			}
			c.start()
			leader := c.controller()
			node := 1 + leader.broker.manager.node%3
			c.kill(c.at(node), false)
			for i := range 40 {
				c.create(leader, fmt.Sprint("t", i), 2)
			}
			c.at(node).boot()

			var queue []packet
			var arrivals []event.Time
			var free event.Time
			var size, sent, furthest int64
			delay := func(l packet) bool {
				p, ok := l.body.(*event.Packet)
				if !ok || l.to != node || l.from != leader.broker.manager.node {
					return false
				}
				n := 0
				switch m := p.Message.(type) {
				case event.FetchSnapshotReply:
					n, size, furthest = len(m.Bytes), max(size, m.Size), max(furthest, m.Position)
				case event.QuorumFetchReply:
				default:
					return false
				}
				sent += int64(n)
				free = max(free, leader.now) + event.Time(n)*ms*event.Millisecond/piece
				queue, arrivals = append(queue, l), append(arrivals, free)
				return true
			}
			began := leader.now
			for !c.ready() && leader.now < began+300*event.Second {
				c.packets = slices.DeleteFunc(c.packets, delay)
				next := leader.now + event.Second
				if len(queue) > 0 {
					next = arrivals[0]
				}
				if next <= leader.now {
					c.deliver(queue[0])
					queue, arrivals = queue[1:], arrivals[1:]
				} else if !c.step(next) {
					c.setClock(next)
				}
			}
			t.Logf("%d ms, snapshot of %d bytes, %d sent, furthest position %d, %d queued",
				(leader.now-began)/event.Millisecond, size, sent, furthest, len(queue))
			if !c.ready() {
				t.Error("the broker is not ready")
			}
		})
	}
}
