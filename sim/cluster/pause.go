package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// A pause simulates a process that is suspended, swapped out or migrated, or a thread that gets no CPU. Clocks keep
// running, disk operations complete, and the kernel accepts connections and bytes. When the pause ends, all of that
// work is due at once.

// pause suspends the process or one of its workers.
func (n *node) pause(f *fault.Fault) {
	until := n.cl.now + f.For
	if !n.ready {
		n.cl.Hit("world/pause-in-recovery")
	}
	if f.Worker == 0 {
		n.pausedUntil = max(n.pausedUntil, until)
	}
	for i, w := range n.workers {
		if f.Worker == 0 || (f.Worker-1)%len(n.workers) == i {
			w.pausedUntil = max(w.pausedUntil, until)
		}
	}
	n.cl.schedule(item{at: until, kind: dueResume, a: uint64(n.incarnation), node: n})
}

// PausedUntil returns when the latest pause of any of a node's workers ends or ended, or 0 if there was none.
func (cl *Cluster) PausedUntil(node int) (until event.Time) {
	for _, w := range cl.nodes[node].workers {
		until = max(until, w.pausedUntil)
	}
	return until
}

// postpone reschedules an item for the end of a worker's pause.
func (cl *Cluster) postpone(w *worker, x *item) {
	y := *x
	y.at = w.pausedUntil
	if x.kind == dueTick {
		if x.at != w.tickDueAt {
			return
		}
		w.tickDueAt = y.at
	}
	cl.schedule(y)
}

// resume restarts network I/O that no queued item would, such as responses that were waiting for buffer space.
func (n *node) resume() {
	for _, pc := range n.peerConns {
		if pc.link != nil {
			n.cl.scheduleArrivals(pc.link)
		}
	}
	for _, l := range n.links {
		if l.wire.Waiting(netsim.ToClient) > 0 {
			n.cl.Hit("world/resume-with-answers-waiting")
		}
		if n.connPausedUntil(l.id) <= n.cl.now {
			n.flush(l)
		}
	}
}

// connPausedUntil returns the end of the pause of the worker that owns a connection.
func (n *node) connPausedUntil(id event.ConnID) event.Time {
	if len(n.workers) == 0 {
		return 0
	}
	return n.workers[int(id)%len(n.workers)].pausedUntil
}

// Suspend pauses all hosts for d, to skip a time in which nothing happens.
func (cl *Cluster) Suspend(d event.Time) {
	for _, n := range cl.nodes {
		n.pause(&fault.Fault{For: d})
	}
	cl.updateFaultsEnd()
}
