package cluster

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// diskCopy is a broker that runs on a copy of a node's disk, beside that node's process (fault.DoStartCopy). It sends
// its requests through the node's network, but gets none, and its disk takes no time. The checkers see only what it
// does to the cluster.
type diskCopy struct {
	original    *node
	incarnation int // of the original
	disk        *disk.Disk
	broker      *broker.Broker
	out         event.Buf
	ticks       []event.Time // by worker: the latest scheduled tick
}

// startCopy starts a copy of n, if n is running and no other fault keeps it from proving that.
func (n *node) startCopy(f *fault.Fault) (applied bool) {
	cl := n.cl
	if cl.copy != nil || len(cl.nodes) == 1 || !cl.CanAct() || cl.hasLasting || cl.cfg.LogDirs || !n.isUndisturbed() {
		return false
	}
	// Until it is refused, the copy of an observer makes its original look caught up to a change of voters
	// (docs/internals/design/cluster.md#copies-of-a-disk).
	if e := &cl.cfg.Faults; e.ChangeVoters || e.HealVoters || n.wiped {
		return false
	}
	// The controller takes the copy of a fenced broker for its restart
	// (docs/internals/design/cluster.md#copies-of-a-disk).
	if im := cl.ledger.Image(); im == nil || !im.Broker(event.NodeID(n.id)).IsActive() {
		return false
	}
	config := cl.TrialConfig(n.id, f.Seed)
	if f.Seed%2 == 0 { // Otherwise it advertises the addresses of the original.
		config.Address = "copy:9093"
	}
	b, err := broker.New(config)
	if err != nil {
		cl.Fail(property.InvalidPlan, "broker configuration: "+err.Error())
		return false
	}
	c := &diskCopy{
		original: n, incarnation: n.incarnation, disk: n.disk.Clone(), broker: b,
		ticks: make([]event.Time, len(b.Workers())),
	}
	cl.copy = c
	for i := range b.Workers() {
		c.push(i, event.Event{Kind: event.KindStart})
	}
	cl.Schedule(cl.now+f.For, func(event.Time) {
		if cl.copy == c {
			cl.endCopy()
		}
	})
	return true
}

// isUndisturbed reports whether n serves, and has no reason to stop.
func (n *node) isUndisturbed() bool { return n.listening() && n.ready && !n.stopping && !n.readOnly }

// endCopy kills the copy, if one runs.
func (cl *Cluster) endCopy() {
	c := cl.copy
	if c == nil {
		return
	}
	cl.copy = nil
	for _, pc := range c.original.peerConns {
		if pc.copy == c {
			pc.Close()
		}
	}
}

// push passes ev to a worker in the next event of the cluster.
func (c *diskCopy) push(worker int, ev event.Event) {
	cl := c.original.cl
	cl.Schedule(cl.now+event.Microsecond, func(event.Time) { c.step(worker, &ev) })
}

// step applies ev and executes its effects. It fails the run if the copy has joined the cluster (foreign-disk).
func (c *diskCopy) step(worker int, ev *event.Event) {
	n, cl := c.original, c.original.cl
	if cl.copy != c {
		return
	}
	if n.incarnation != c.incarnation || !n.isUndisturbed() || cl.phase >= PhaseStop {
		cl.endCopy()
		return
	}
	ev.Now, ev.Wall = n.now(), n.clock.wall(cl.now, cl.WallMs())
	c.out.Reset()
	w := c.broker.Workers()[worker]
	w.Step(ev, &c.out)
	if c.broker.Ready() {
		cl.Failf(property.ForeignDisk,
			"a copy of the disk of broker %d became ready beside it, expected it to be refused", n.id)
	}
	for _, e := range c.out.Effects() {
		if cl.copy == c {
			c.execute(&e)
		}
	}
	if at := w.NextDeadline(); at != event.Never && (at != c.ticks[worker] || ev.Kind == event.KindTick) {
		c.ticks[worker] = at
		cl.Schedule(max(n.clock.simulatedTime(at), cl.now+event.Microsecond), func(event.Time) {
			if c.ticks[worker] == at {
				c.step(worker, &event.Event{Kind: event.KindTick})
			}
		})
	}
}

func (c *diskCopy) execute(e *event.Effect) {
	cl := c.original.cl
	switch e.Op {
	case event.OpSendMachine:
		c.push(broker.WorkerOf(e.Machine), event.Event{
			Kind: event.KindMessage, To: e.Machine, From: e.From, RequestID: e.RequestID, Body: e.Body,
		})
	case event.OpRunTask:
		done := e.Body.(*event.Task).Run()
		c.push(broker.WorkerOf(done.To), done)
	case event.OpSendRequest:
		c.original.peerConnTo(e.Peer, peer.LaneOf(e.Body), c).send(e)
	case event.OpHalt:
		if e.Halt == event.HaltCopy {
			cl.Count(property.ForeignDisk)
			cl.Hit("world/copy-refused")
		}
		cl.endCopy()
	case event.OpRelease, event.OpObject:
	default:
		c.disk.Submit(e)
		var done event.Event
		c.disk.Complete(e.IO, &done)
		c.push(broker.WorkerOf(e.IO.Machine()), done)
	}
}
