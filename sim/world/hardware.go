package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/resource"
)

// This file connects the nodes of a run with fault.Header.Capacity to package resource. Clients and the object store
// are next to every node, and their own links have no limit.

// newHost returns the hardware of a node, or nil if it has no limits.
func newHost(h *fault.Header, id int) *resource.Host {
	c := h.Capacity
	if c == nil {
		return nil
	}
	host := &resource.Host{Link: resource.Link{Rate: c.LinkRate, Queue: c.Queue}, StepTime: c.StepTime}
	for to := range h.NodeCount() {
		host.Paths = append(host.Paths, resource.Path{Delay: c.Delay(id, to)})
	}
	disks := 1
	if h.LogDirs {
		disks = h.WorkerCount()
	}
	for range disks {
		host.Disks = append(host.Disks, resource.Disk{Rate: c.DiskRate, Operations: c.DiskOperations})
	}
	return host
}

// Host returns the hardware of a node, which the caller may change. It is nil without fault.Header.Capacity. The first
// disk has the metadata store.
func (x *External) Host(node int) *resource.Host { return x.nodes[node].host }

// outsideFlows returns the flows of a connection between n and a client or the object store.
func (n *node) outsideFlows() (in, out *resource.Flow) {
	outside, path := &resource.Link{}, &resource.Path{}
	return resource.NewFlow(outside, &n.host.Link, path, 0), resource.NewFlow(&n.host.Link, outside, path, 0)
}

// flowTo returns a new flow from n to another node.
func (n *node) flowTo(to *node) *resource.Flow {
	seed := rand.Mix3(n.w.plan.Header.Seed, uint64(n.id), n.w.event)
	return resource.NewFlow(&n.host.Link, &to.host.Link, &n.host.Paths[to.id], seed)
}

// attachFlows makes the wire of l use the links of its ends.
func (l *link) attachFlows() {
	if l.node.host == nil {
		return
	}
	if pc, ok := l.caller.(*peerConn); ok {
		l.wire.SetFlows(pc.n.flowTo(l.node), l.node.flowTo(pc.n))
	} else {
		l.wire.SetFlows(l.node.outsideFlows())
	}
}

// pathDelay returns the part of the one-way delay to the peer that depends on the pair.
func (pc *peerConn) pathDelay() event.Time {
	if host := pc.n.host; host != nil && pc.to >= 0 && int(pc.to) < len(host.Paths) {
		return host.Paths[pc.to].Delay
	}
	return 0
}

// transmit sends what the links admit of the bytes of l, and schedules the rest.
func (w *World) transmit(l *link) {
	wasStuck := l.wire.Stuck(netsim.ToNode)
	if at := l.wire.Transmit(w.now); at < l.transmitAt {
		l.transmitAt = at
		w.schedule(item{at: at, kind: dueTransmit, link: l})
	}
	if pc, ok := l.caller.(*peerConn); ok && pc.link == l && !wasStuck && l.wire.Stuck(netsim.ToNode) {
		pc.scheduleTCPTimeout()
	}
}

// onTransmit continues to send on l, and lets the node refill its socket.
func (w *World) onTransmit(l *link, at event.Time) {
	w.arrivals++
	if at != l.transmitAt {
		return
	}
	l.transmitAt = event.Never
	w.scheduleArrivals(l)
	if l.open && l.node.connPausedUntil(l.id) <= w.now {
		l.node.flush(l)
	}
}

// queueIO queues e at its disk, and returns when the disk's rates let it complete.
func (n *node) queueIO(e *event.Effect) event.Time {
	if n.host == nil {
		return n.w.now
	}
	bytes := int64(len(e.Data))
	if e.Op == event.OpReadFile {
		bytes = e.Length
	}
	return n.host.Disks[int(e.File.Store.Index)%len(n.host.Disks)].Submit(n.w.now, bytes)
}

// chargeStep delays the worker's next turn by the duration of the step that it has just made.
func (c *worker) chargeStep() {
	if w, host := c.n.w, c.n.host; host != nil {
		c.freeAt = max(c.freeAt, w.now) + host.StepTime*event.Time(1+w.buf.Cost())
	}
}

// awaitTransfer postpones x, a step of c, while the data of c crosses the link of n. It reports whether it did.
func (n *node) awaitTransfer(c *objectCall, x *item) bool {
	isUpload := c.Op == event.ObjectPut
	isDownload := c.Op == event.ObjectGet && x.kind == dueObjectResult && c.result.Error == ""
	if n.host == nil || !isUpload && !isDownload {
		return false
	}
	if c.transfer == nil {
		in, out := n.outsideFlows()
		c.transfer = &resource.Transfer{Flow: out, Left: len(c.Data)}
		if isDownload {
			c.transfer = &resource.Transfer{Flow: in, Left: min(len(c.Data), len(c.read))}
		}
	}
	later := *x
	later.at = c.transfer.Advance(n.w.now)
	if x.kind == dueObjectResult {
		later.at++ // An upload takes effect first.
	}
	if later.at <= n.w.now {
		return false
	}
	n.w.arrivals++
	n.w.schedule(later)
	return true
}
