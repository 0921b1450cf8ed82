package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/resource"
)

// This file connects the nodes of a cluster with Config.Capacity to package resource. The links of clients and of the
// object store have no limit.

// newHost returns the hardware of a node, or nil if it has no limits.
func newHost(cfg *Config, id int) *resource.Host {
	c := cfg.Capacity
	if c == nil {
		return nil
	}
	host := &resource.Host{Link: resource.Link{Rate: c.LinkRate, Queue: c.Queue}, StepTime: c.StepTime}
	for to := range cfg.Nodes {
		host.Paths = append(host.Paths, resource.Path{Delay: c.Delay(id, to)})
	}
	for range max(1, cfg.Nodes[id].Devices) {
		host.Disks = append(host.Disks, resource.Disk{Rate: c.DiskRate, Operations: c.DiskOperations})
	}
	return host
}

// Host returns the hardware of a node, which the caller may change. It is nil without Config.Capacity. The first
// disk has the metadata store.
func (cl *Cluster) Host(node int) *resource.Host { return cl.nodes[node].host }

// SetFlushDelay adds d to each later flush of a node, in place of the previous delay.
func (cl *Cluster) SetFlushDelay(node int, d event.Time) { cl.nodes[node].delays.flushDelay = d }

// ReportSpace tells a running broker how full its disks are. A server does so once per event.LoadInterval, which
// drives the load reports and self-healing.
func (cl *Cluster) ReportSpace(node int, dirs ...event.DirSpace) {
	cl.nodes[node].workers[0].push(event.Event{
		Kind: event.KindMessage, To: event.MetadataManager, Body: &event.DiskSpace{Dirs: dirs},
	})
}

// ReportAmpleSpace tells each broker that is ready and not paused that its disk is half empty.
func (cl *Cluster) ReportAmpleSpace() {
	for _, n := range cl.nodes {
		if n.listening() && n.ready && cl.now >= n.pausedUntil {
			cl.ReportSpace(n.id, event.DirSpace{Shards: n.shardsIn(^uint64(0)), Size: 1 << 40, Free: 1 << 39})
		}
	}
}

// outsideFlows returns the flows of a connection between n and a client or the object store.
func (n *node) outsideFlows(roundTrip event.Time) (in, out *resource.Flow) {
	outside, path := &resource.Link{}, &resource.Path{Delay: roundTrip / 2}
	return resource.NewFlow(outside, &n.host.Link, path, 0), resource.NewFlow(&n.host.Link, outside, path, 0)
}

// SetRoundTrip moves the client away from its node. It needs Config.Capacity, and must precede the first Send.
func (c *Conn) SetRoundTrip(d event.Time) { c.link.wire.SetFlows(c.link.node.outsideFlows(d)) }

// flowTo returns a new flow from n to another node.
func (n *node) flowTo(to *node) *resource.Flow {
	seed := rand.Mix3(n.cl.cfg.Seed, uint64(n.id), n.cl.event)
	return resource.NewFlow(&n.host.Link, &to.host.Link, &n.host.Paths[to.id], seed)
}

// attachFlows makes the wire of l use the links of its ends.
func (l *Link) attachFlows() {
	if l.node.host == nil {
		return
	}
	if pc := l.peer; pc != nil {
		l.wire.SetFlows(pc.n.flowTo(l.node), l.node.flowTo(pc.n))
	} else {
		l.wire.SetFlows(l.node.outsideFlows(0))
	}
}

// pathDelay returns the part of the one-way delay to the peer that depends on the pair.
func (pc *PeerConn) pathDelay() event.Time {
	if host := pc.n.host; host != nil && pc.to >= 0 && int(pc.to) < len(host.Paths) {
		return host.Paths[pc.to].Delay
	}
	return 0
}

// transmit sends what the links admit of the bytes of l, and schedules the rest.
func (cl *Cluster) transmit(l *Link) {
	wasStuck := l.wire.Stuck(netsim.ToNode)
	if at := l.wire.Transmit(cl.now); at < l.transmitAt {
		l.transmitAt = at
		cl.schedule(item{at: at, kind: dueTransmit, link: l})
	}
	if pc := l.peer; pc != nil && pc.link == l && !wasStuck && l.wire.Stuck(netsim.ToNode) {
		pc.scheduleTCPTimeout()
	}
}

// onTransmit continues to send on l, and lets the node refill its socket.
func (cl *Cluster) onTransmit(l *Link, at event.Time) {
	cl.arrivals++
	if at != l.transmitAt {
		return
	}
	l.transmitAt = event.Never
	cl.scheduleArrivals(l)
	if l.open && l.node.connPausedUntil(l.id) <= cl.now {
		l.node.flush(l)
	}
}

// queueIO queues e at its disk, and returns when the disk's rates let it complete.
func (n *node) queueIO(e *event.Effect) event.Time {
	if n.host == nil {
		return n.cl.now
	}
	bytes := int64(len(e.Data))
	if e.Op == event.OpReadFile { // A read transfers nothing beyond the end of its file.
		size, _ := n.disk.Size(e.File)
		bytes = max(0, min(e.Length, size-e.Offset))
	}
	return n.host.Disks[int(e.File.Store.Index)%len(n.host.Disks)].Submit(n.cl.now, bytes)
}

// chargeStep delays the worker's next turn by the duration of the step that it has just made.
func (w *worker) chargeStep() {
	if cl, host := w.n.cl, w.n.host; host != nil {
		took := host.StepTime * event.Time(1+cl.buf.Cost())
		w.freeAt = max(w.freeAt, cl.now) + took
		host.CPU.Charge(cl.now, took)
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
		in, out := n.outsideFlows(0)
		c.transfer = &resource.Transfer{Flow: out, Left: len(c.Data)}
		if isDownload {
			c.transfer = &resource.Transfer{Flow: in, Left: min(len(c.Data), len(c.read))}
		}
	}
	later := *x
	later.at = c.transfer.Advance(n.cl.now)
	if x.kind == dueObjectResult {
		later.at++ // An upload takes effect first.
	}
	if later.at <= n.cl.now {
		return false
	}
	n.cl.arrivals++
	n.cl.schedule(later)
	return true
}
