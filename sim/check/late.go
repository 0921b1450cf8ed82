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

// task is a kind of work that nothing but a timer can hold up, with the idle time for which that may happen.
type task struct {
	name  string // in messages, and in the key of its peak
	limit event.Time
}

const ms = event.Millisecond

// The tasks. Each limit covers the timers that the task may wait for.
var (
	taskStart      = &task{"start", 4000 * ms}                       // for the session of its previous process to end
	taskStop       = &task{"stop", 4000 * ms}                        // for followers that lag
	taskDiscover   = &task{"discovery-of-the-controller", 4000 * ms} // a fetch timeout, and a try of each voter
	taskApply      = &task{"metadata-update", 400 * ms}
	taskUnfence    = &task{"unfencing", 1200 * ms}              // two heartbeats
	taskResume     = &task{"resumption-of-writes", 3500 * ms}   // a retry, and two attempts to allocate the reserve
	taskLift       = &task{"end-of-the-bulk-limit", 14000 * ms} // as docs/operating/network.md says
	taskLead       = &task{"new-role", 50 * ms}
	taskHandover   = &task{"handover", 60 * ms}
	taskFlush      = &task{"flush", 50 * ms}
	taskCopy       = &task{"copy", 100 * ms} // a few pauses after errors
	taskCatchUp    = &task{"catch-up", 700 * ms}
	taskCommit     = &task{"commit", 100 * ms}
	taskJoinCommit = &task{"commit-beside-a-joining-replica", 1200 * ms} // half of the lag limit
	taskWatermark  = &task{"high-watermark-update", 200 * ms}
	taskTrim       = &task{"log-start-update", 100 * ms}
	taskRejoin     = &task{"return-to-the-isr", 4500 * ms}               // the pauses after two rejections
	taskMove       = &task{"end-of-the-move", 5500 * ms}                 // a check of the leaders
	taskPrefer     = &task{"return-as-the-preferred-leader", 21000 * ms} // a demotion, and two such checks
	taskRespond    = &task{"response", 100 * ms}
	// A coordinator pauses before it repeats a marker or a verification, and a broker before it forwards again.
	taskRelay = &task{"relayed-response", 500 * ms}
	// A read may wait for response memory, or repeat a request to the object store.
	taskRead = &task{"response-with-records", 1500 * ms}
)

// lateInterval is the idle time between two looks at the cluster.
const lateInterval = 20 * ms

// pending identifies one piece of work. Progress changes its offset, and so makes it another piece.
type pending struct {
	*task
	node      event.NodeID
	partition *ledger.Partition // nil if it concerns none
	offset    int64
	request   event.Body // nil if it concerns none; only its type is used
}

// lateChecker checks that a cluster which can act does not sit on work that is ready (timely-progress, ADR 0169). It
// measures in Cluster.IdleTime, so its limits depend on neither disks nor networks. Its maps are never iterated.
type lateChecker struct {
	*run
	cl                *cluster.Cluster
	idleSince         event.Time // the start of the idle period that is being checked
	lookAt            event.Time
	faultsEnd         event.Time
	lastingFault      bool                   // A fault has no end before the heal phase.
	previous, current map[pending]event.Time // since when each piece has been pending
	upload            *task                  // its limit depends on the plan; nil without an object store
	requests          [][]lateRequest        // by node
}

// lateRequest is a request of a client that has no response.
type lateRequest struct {
	id   event.RequestID
	body event.Body
	task *task      // nil if it waits for other clients
	wait event.Time // that it asks for
	// since is when it arrived or the previous response of its connection left, on the clock of its node.
	since event.Time
}

func attachLateness(r *run) cluster.Hooks {
	c := &lateChecker{
		run: r, previous: map[pending]event.Time{}, current: map[pending]event.Time{},
		requests: make([][]lateRequest, r.header.NodeCount()),
	}
	if tier := r.header.Tier; tier != nil { // The pauses after failures grow up to one interval.
		c.upload = &task{"next-upload-attempt", (3*event.Time(tier.IntervalMs) + 100) * ms}
	}
	return cluster.Hooks{
		OnBoot:  func(_ *cluster.Cluster, node int) { c.requests[node] = nil },
		OnEvent: c.onEvent,
		OnFault: c.onFault,
		OnIdle:  c.onIdle,
		OnReply: c.onReply,
	}
}

func (c *lateChecker) onFault(_ *cluster.Cluster, _ int, f *fault.Fault) {
	switch f.Do {
	case fault.DoFailDisk, fault.DoUnmount, fault.DoDenyAccess, fault.DoUnreadableStart, fault.DoReadError,
		fault.DoSwap, fault.DoRestore, fault.DoExchangeAddresses:
		c.lastingFault = true
	}
}

func (c *lateChecker) onEvent(_ *cluster.Cluster, node int, ev *event.Event) {
	switch {
	case ev.Kind == event.KindConnClosed:
		c.requests[node] = slices.DeleteFunc(c.requests[node], func(q lateRequest) bool {
			return q.id.Conn == ev.RequestID.Conn
		})
	case ev.Kind == event.KindRequest && ev.Client != nil:
		q := lateRequest{id: ev.RequestID, body: ev.Body, task: taskRespond, since: ev.Now}
		switch req := ev.Body.(type) {
		case *event.JoinGroup, *event.SyncGroup:
			q.task = nil
		case *event.Fetch, *event.ShareFetch:
			q.task = taskRead
			q.wait = req.(event.Request).Descriptor().Timeout
		case *event.ListOffsets, *event.OffsetForLeaderEpoch:
			q.task = taskRead
		case *event.Produce:
			if req.Txn != nil {
				q.task = taskRelay
			}
		case event.Request:
			if route := req.Descriptor().Route; route != event.RouteLocal && route != event.RouteShards {
				q.task = taskRelay
			}
		}
		c.requests[node] = append(c.requests[node], q)
	}
}

func (c *lateChecker) onReply(cl *cluster.Cluster, node int, id event.RequestID, _, _ event.Body) {
	c.requests[node] = slices.DeleteFunc(c.requests[node], func(q lateRequest) bool { return q.id == id })
	for i := range c.requests[node] {
		if q := &c.requests[node][i]; q.id.Conn == id.Conn {
			q.since = cl.NodeTime(node)
		}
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
	switch {
	case im == nil || cl.Phase() == cluster.PhaseStop || cl.AwaitsPeerTimeout():
	case c.lastingFault && cl.Phase() == cluster.PhaseChaos:
	case cl.HasDamagedDisk():
		cl.Exempt(property.TimelyProgress, "damaged-disk")
	default:
		// Each layer is checked only while those below it have nothing pending.
		if c.lookAtBrokers(im) && c.lookAtPartitions(im) {
			c.lookAtRequests()
			c.lookAtUploads()
		}
	}
}

// note records that x is pending, and reports a violation if it has been for too long.
func (c *lateChecker) note(x pending) {
	since, known := c.previous[x]
	if !known {
		since = c.idleSince
	}
	c.current[x] = since
	waited := c.cl.IdleTime() - since
	limit := x.limit + 2*c.header.Store.SealAfter // A trim or a deletion waits for a later frame.
	c.notePeak("idle-ms-before-"+x.name, int64(waited/ms), int64(limit/ms))
	if waited <= limit {
		return
	}
	delete(c.current, x) // A run continues after a warning.
	subject := fmt.Sprint("broker ", x.node)
	if x.partition != nil {
		subject = fmt.Sprintf("%s on broker %d", x.partition, x.node)
	} else if x.request != nil {
		subject = fmt.Sprintf("a %T on broker %d", x.request, x.node)
	}
	c.cl.Failf(property.TimelyProgress, "%s has waited for its %s during %d ms without a fault or any work in flight, "+
		"expected at most %d ms", subject, x.name, int64(waited/ms), int64(limit/ms))
}

// lookAtBrokers notes the tasks of whole brokers, and reports whether all of them serve the metadata in im.
func (c *lateChecker) lookAtBrokers(im *metadata.Image) (serving bool) {
	cl := c.cl
	for node := range cl.NodeCount() {
		if s := cl.Status(node); !s.Listening || !s.Healthy {
			return false
		}
	}
	if cl.ActiveController() < 0 {
		return false // See Cluster.CheckElection.
	}
	cl.Count(property.TimelyProgress)
	serving = true
	for node := range cl.NodeCount() {
		x, b := pending{node: event.NodeID(node)}, im.Broker(event.NodeID(node))
		switch own := cl.Image(node); {
		case cl.Status(node).Stopping:
			x.task = taskStop
		case !cl.Status(node).Ready || own == nil || b == nil:
			x.task = taskStart
		case own.Epoch() < im.Epoch():
			x.task, x.offset = taskDiscover, int64(im.Epoch())
		case own.Offset() < im.Offset():
			x.task, x.offset = taskApply, own.Offset()
		case b.Fenced || b.InControlledShutdown:
			x.task = taskUnfence
		case c.isFull(node):
			x.task = taskResume
		default:
			continue
		}
		c.note(x)
		serving = false
	}
	return serving
}

func (c *lateChecker) isFull(node int) bool {
	for i := range c.cl.Shards(node) {
		if c.cl.Broker(node).Shard(i).Store().Full() {
			return true
		}
	}
	return false
}

// isLimited reports whether a broker limits its bulk traffic.
func (c *lateChecker) isLimited(node int) bool {
	stats := c.cl.Broker(node).Shard(0).Stats().Replication
	return stats.BulkSendRate > 0 || stats.BulkReceiveRate > 0
}

// lookAtPartitions notes the tasks of partitions, and reports whether all of them have a leader and are in sync.
func (c *lateChecker) lookAtPartitions(im *metadata.Image) (steady bool) {
	limited := false
	for node := range c.cl.NodeCount() {
		if c.isLimited(node) {
			limited = true
			c.note(pending{task: taskLift, node: event.NodeID(node)})
		}
	}
	steady = !limited
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			inSync := c.lookAtPartition(im, t, p, limited)
			steady = steady && inSync
		}
	}
	return steady
}

func (c *lateChecker) lookAtPartition(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, limited bool) bool {
	history := c.cl.Ledger().Partition(t.TP(p.Number))
	note := func(task *task, node event.NodeID, offset int64) {
		c.note(pending{task: task, node: node, partition: history, offset: offset})
	}
	if p.Leader == metadata.NoLeader || c.cl.MayHaveLost(c.cl.CurrentDamage(history.TP)) {
		return false
	}
	leader := history.On(p.Leader)
	if leader.Role != replica.Leader || leader.Epoch != p.LeaderEpoch {
		note(taskLead, p.Leader, int64(p.LeaderEpoch))
		return false
	}
	inSync, flushed := len(p.ISR) == len(p.Replicas), leader.End
	for _, node := range p.Replicas {
		r, member := history.On(node), slices.Contains(p.ISR, node)
		if member {
			flushed = min(flushed, r.Flushed)
		}
		switch {
		case r.Damaged || r.Rebuilding:
			inSync = false
		case r.Flushed < r.End:
			note(taskFlush, node, r.Flushed)
		case node == p.Leader:
		case member && r.End < leader.End:
			note(taskCopy, node, r.End)
		case member && r.HW < leader.HW:
			note(taskWatermark, node, r.HW)
		case member && r.Start < leader.Start:
			note(taskTrim, node, r.Start)
		case member || im.Broker(node) == nil || im.Broker(node).Slow:
		case r.End == leader.End:
			note(taskRejoin, node, 0)
		case !limited && !c.mayBeThrottled(p):
			note(taskCatchUp, node, r.End)
		}
	}
	switch {
	case leader.HW >= flushed || len(p.ISR) < im.MinISR().Of(t, p):
	case inSync && len(p.Futures()) == 0:
		note(taskCommit, p.Leader, leader.HW)
	default:
		note(taskJoinCommit, p.Leader, leader.HW)
	}
	switch {
	case !inSync:
	case p.Handover.Pending:
		note(taskHandover, p.Leader, int64(p.PartitionEpoch))
	case p.IsReassigning():
		note(taskMove, p.Leader, int64(p.PartitionEpoch))
	case p.Leader != p.Replicas[0] && !t.IsDeleted() && !im.Broker(p.Replicas[0]).Slow:
		note(taskPrefer, p.Replicas[0], 0)
	}
	return inSync && !p.Handover.Pending
}

func (c *lateChecker) mayBeThrottled(p *metadata.Partition) bool {
	return p.IsReassigning() || c.header.LeaderRate+c.header.FollowerRate > 0
}

// lookAtRequests notes the oldest request of each connection, for which the others may have to wait.
func (c *lateChecker) lookAtRequests() {
	for node, requests := range c.requests {
		for i, q := range requests {
			isQueued := slices.ContainsFunc(requests[:i], func(o lateRequest) bool { return o.id.Conn == q.id.Conn })
			if isQueued || q.task == nil || c.cl.NodeTime(node) < q.since+q.wait {
				continue
			}
			x := pending{task: q.task, node: event.NodeID(node), offset: int64(q.id.Conn)<<32 | int64(q.id.Seq)}
			x.request = q.body
			if x.task == taskRead && !c.mayDelayReads(node) {
				x.task = taskRespond
			}
			c.note(x)
		}
	}
}

// lookAtUploads notes the shards that have records to upload. A put or a failure of any request is progress.
func (c *lateChecker) lookAtUploads() {
	for node := 0; c.upload != nil && node < c.cl.NodeCount(); node++ {
		for i := range c.cl.Shards(node) {
			stats := c.cl.Broker(node).Shard(i).Stats().Tier
			attempts := stats.Requests[event.ObjectPut]
			for _, n := range stats.Errors {
				attempts += n
			}
			if stats.PendingBytes > 0 && stats.Problems > 0 {
				c.note(pending{task: c.upload, node: event.NodeID(node), offset: int64(i)<<32 | int64(attempts)})
			}
		}
	}
}

// mayDelayReads reports whether a broker has an object store, or reads that wait for response memory.
func (c *lateChecker) mayDelayReads(node int) bool {
	for i := range c.cl.Shards(node) {
		if c.cl.Broker(node).Shard(i).Stats().WaitingReads > 0 {
			return true
		}
	}
	return c.header.Tier != nil
}
