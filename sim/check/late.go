package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// The limits are in Cluster.IdleTime, so they depend on neither disks nor networks.
const (
	// promptLimit is for work that should wait for no timer but a short pause. It is below the time of a long poll,
	// which would repair an omitted step.
	promptLimit = longPoll * 4 / 5
	// retryLimit is for work that may wait for the lag limit, and for pauses after rejections.
	retryLimit = 6 * event.Second
	// lateInterval is the idle time between two looks at the cluster.
	lateInterval = promptLimit / 8
)

// task is one piece of work that is ready. Progress changes its offset, and so makes it another task.
type task struct {
	name      string // in messages, and in the key of its peak
	limit     event.Time
	node      event.NodeID
	partition *ledger.Partition // nil for a request
	offset    int64
}

// lateChecker checks that a cluster whose brokers all serve does not leave work undone while nothing is in flight
// (timely-progress, docs/internals/design/simulator.md#progress). Its maps are never iterated.
type lateChecker struct {
	*run
	cl                *cluster.Cluster
	idleSince, lookAt event.Time          // the start of the present idle period, and the next look
	faultsEnd         event.Time          // at the last look
	previous, current map[task]event.Time // since when each task has been ready
	writes            [][]event.RequestID // by node: the Produce requests that wait only for their partitions

	// See late_leader.go.
	leadersAt            event.Time                // of the next look
	previousKnown, known map[leaderTask]event.Time // since when each task has been ready
}

func attachLateness(r *run) cluster.Hooks {
	c := &lateChecker{
		run: r, previous: map[task]event.Time{}, current: map[task]event.Time{},
		writes:        make([][]event.RequestID, r.header.NodeCount()),
		previousKnown: map[leaderTask]event.Time{}, known: map[leaderTask]event.Time{},
	}
	hooks := cluster.Hooks{
		OnBoot:  func(_ *cluster.Cluster, node int) { c.writes[node] = nil },
		OnEvent: c.onEvent,
		OnIdle:  c.onIdle,
		OnReply: func(_ *cluster.Cluster, node int, id event.RequestID, _, _ event.Body) {
			c.writes[node] = slices.DeleteFunc(c.writes[node], func(w event.RequestID) bool { return w == id })
		},
	}
	if r.header.Profile == fault.Dense {
		hooks.OnStepped = c.lookAtLeaders
	}
	return hooks
}

func (c *lateChecker) onEvent(_ *cluster.Cluster, node int, ev *event.Event) {
	if ev.Kind == event.KindConnClosed {
		c.writes[node] = slices.DeleteFunc(c.writes[node], func(w event.RequestID) bool {
			return w.Conn == ev.RequestID.Conn
		})
	}
	if req, ok := ev.Body.(*event.Produce); ok && ev.Client != nil && req.Txn == nil && req.Acks != 0 {
		c.writes[node] = append(c.writes[node], ev.RequestID)
	}
}

func (c *lateChecker) onIdle(cl *cluster.Cluster, d event.Time) {
	if cl.IdleTime() < c.lookAt {
		return
	}
	c.cl = cl
	c.idleSince = cl.IdleTime() - d
	c.lookAt = cl.IdleTime() + lateInterval
	c.previous, c.current = c.current, c.previous
	clear(c.current)
	if c.faultsEnd != cl.FaultsEnd() {
		c.faultsEnd = cl.FaultsEnd()
		clear(c.previous)
	}
	im := cl.Ledger().Image()
	if im == nil || cl.Phase() == cluster.PhaseStop || !c.allServe(im) || cl.AwaitsPeerTimeout() {
		return
	}
	if cl.HasDamagedDisk() {
		cl.Exempt(property.TimelyProgress, "damaged-disk")
		return
	}
	cl.Count(property.TimelyProgress)
	steady := true
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			inSync := c.lookAtPartition(im, t, p)
			steady = steady && inSync
		}
	}
	for node := 0; steady && node < len(c.writes); node++ {
		for _, id := range c.writes[node] {
			c.note(task{"response", promptLimit, event.NodeID(node), nil, int64(id.Conn)<<32 | int64(id.Seq)})
		}
	}
}

// allServe reports whether there is a controller, and every broker takes writes and has the metadata in im.
func (c *lateChecker) allServe(im *metadata.Image) bool {
	cl := c.cl
	for node := range cl.NodeCount() {
		s, b := cl.Status(node), im.Broker(event.NodeID(node))
		if !s.Listening || !s.Healthy || !s.Ready || s.Stopping || b == nil || b.Fenced || b.InControlledShutdown {
			return false
		}
		if own := cl.Image(node); own == nil || own.Offset() < im.Offset() {
			return false
		}
		for i := range cl.Shards(node) {
			if cl.Broker(node).Shard(i).Store().Full() {
				return false
			}
		}
	}
	return cl.ActiveController() >= 0
}

// lookAtPartition notes the tasks of p, and reports whether it has a leader that stays, and all replicas are in sync.
func (c *lateChecker) lookAtPartition(im *metadata.Image, t *metadata.Topic, p *metadata.Partition) bool {
	history := c.cl.Ledger().Partition(t.TP(p.Number))
	if c.cl.MayHaveLost(c.cl.CurrentDamage(history.TP)) {
		c.cl.Exempt(property.TimelyProgress, "damaged")
		return false
	}
	if p.Leader == metadata.NoLeader {
		return false
	}
	leader := history.On(p.Leader)
	if leader.Role != replica.Leader || leader.Epoch != p.LeaderEpoch {
		c.note(task{"new-role", promptLimit, p.Leader, history, int64(p.LeaderEpoch)})
		return false
	}
	inSync, flushed := len(p.ISR) == len(p.Replicas) && len(p.Futures()) == 0, leader.End
	for _, node := range p.Replicas {
		r, member := history.On(node), slices.Contains(p.ISR, node)
		if member {
			flushed = min(flushed, r.Flushed)
		}
		switch {
		case r.Damaged || r.Rebuilding:
			inSync = false
		case r.Flushed < r.End:
			c.note(task{"flush", promptLimit, node, history, r.Flushed})
		case member && r.End < leader.End:
			c.note(task{"copy", promptLimit, node, history, r.End})
		case member && r.HW < leader.HW:
			c.note(task{"high-watermark", promptLimit, node, history, r.HW})
		case member && r.Start < leader.Start:
			c.note(task{"log-start", promptLimit, node, history, r.Start})
		case !member && r.End == leader.End && im.Broker(node) != nil && !im.Broker(node).Slow:
			c.note(task{"return-to-the-isr", retryLimit, node, history, 0})
		}
	}
	switch {
	case leader.HW >= flushed || len(p.ISR) < im.MinISR().Of(t, p):
	case inSync:
		c.note(task{"commit", promptLimit, p.Leader, history, leader.HW})
	default:
		c.note(task{"commit-beside-a-joining-replica", retryLimit, p.Leader, history, leader.HW})
	}
	if inSync && p.Handover.Pending {
		c.note(task{"handover", promptLimit, p.Leader, history, int64(p.PartitionEpoch)})
	}
	return inSync && !p.Handover.Pending
}

// note records that x is ready, and reports a violation if it has been for too long.
func (c *lateChecker) note(x task) {
	since, known := c.previous[x]
	if !known {
		since = c.idleSince
	}
	c.current[x] = since
	waited := int64((c.cl.IdleTime() - since) / event.Millisecond)
	limit := int64((x.limit + 2*c.header.Store.SealAfter) / event.Millisecond) // A trim waits for a later frame.
	c.notePeak("idle-ms-before-"+x.name, waited, limit)
	if waited <= limit {
		return
	}
	delete(c.current, x) // A run continues after a warning.
	subject := "a Produce request"
	if x.partition != nil {
		subject = fmt.Sprint(x.partition)
	}
	c.cl.Failf(property.TimelyProgress, "%s on broker %d has waited for its %s during %d ms without a fault or any "+
		"work in flight, expected at most %d ms", subject, x.node, x.name, waited, limit)
}
