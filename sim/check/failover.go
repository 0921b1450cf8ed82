package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// The failover times that docs/operating/cluster.md promises.
const (
	exitFailover    = event.Second
	silenceFailover = 3 * event.Second
	// longestElection limits the time without a controller that does not count. Split votes make elections random.
	longestElection = 5 * event.Second
)

// failoverInterval is the time between two checks, and so the resolution of the measurements.
const failoverInterval = 5 * event.Millisecond

// failoverChecker measures how long the partitions of a lost broker refuse or delay writes (failover-time).
type failoverChecker struct {
	*run
	lostUntil []event.Time // by broker; event.Never from an exit until the next process is ready
	open      []*failover
	checkedAt event.Time
}

// failover is the loss of one broker.
type failover struct {
	node     int
	kind     string // exit or silence
	limit    event.Time
	lostAt   event.Time
	election event.Time // how much of the time since lostAt the other brokers had no controller
	waiting  []event.TP // its partitions that have yet to be seen accepting writes
	ofRack   bool       // it was the last working broker of its rack
}

func newFailoverChecker(r *run) *failoverChecker {
	return &failoverChecker{run: r, lostUntil: make([]event.Time, r.header.NodeCount())}
}

func (c *failoverChecker) hooks() cluster.Hooks {
	return cluster.Hooks{
		OnInterrupted: c.onInterrupted, OnStepped: c.onStepped,
		OnRecovered: func(_ *cluster.Cluster, node int) { c.lostUntil[node] = 0 },
	}
}

func (c *failoverChecker) isLost(cl *cluster.Cluster, node event.NodeID) bool {
	return cl.Now() < c.lostUntil[node]
}

func (c *failoverChecker) onInterrupted(cl *cluster.Cluster, node int, i cluster.Interruption) {
	x := &failover{node: node, kind: "exit", limit: exitFailover, lostAt: cl.Now()}
	if i.Silent {
		x.kind, x.limit = "silence", silenceFailover
	}
	c.lostUntil[node] = max(c.lostUntil[node], cl.Now()+i.For)
	if i.Restart {
		c.lostUntil[node] = event.Never
	}
	im := cl.Ledger().Image()
	if im == nil {
		return
	}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if slices.Contains(p.ISR, event.NodeID(node)) {
				x.waiting = append(x.waiting, t.TP(p.Number))
			}
		}
	}
	if len(x.waiting) == 0 {
		return
	}
	x.ofRack = true
	for other := range c.lostUntil {
		x.ofRack = x.ofRack && (cl.Rack(other) != cl.Rack(node) || c.isLost(cl, event.NodeID(other)))
	}
	if i.Clean {
		cl.Hit("check/large-broker-restarted")
	}
	c.open = append(c.open, x)
	c.checkedAt = max(c.checkedAt, cl.Now()-failoverInterval)
}

func (c *failoverChecker) onStepped(cl *cluster.Cluster, _ int) {
	elapsed := cl.Now() - c.checkedAt
	if len(c.open) == 0 || elapsed < failoverInterval {
		return
	}
	c.checkedAt = cl.Now()
	if !c.hasController(cl) {
		for _, x := range c.open {
			x.election = min(x.election+elapsed, longestElection)
		}
	}
	c.open = slices.DeleteFunc(c.open, func(x *failover) bool { return c.advance(cl, x) })
}

func (c *failoverChecker) hasController(cl *cluster.Cluster) bool {
	for node := range c.lostUntil {
		if _, leads := cl.Leads(node); leads && !c.isLost(cl, event.NodeID(node)) {
			return true
		}
	}
	return false
}

// advance drops the partitions of x that accept writes, and reports whether x is over.
func (c *failoverChecker) advance(cl *cluster.Cluster, x *failover) bool {
	took := cl.Now() - x.lostAt
	for ; len(x.waiting) > 0; x.waiting = x.waiting[1:] {
		t, p := cl.Ledger().Image().StoredPartition(x.waiting[0])
		if p == nil {
			continue
		}
		cl.Count(property.FailoverTime)
		obstacle := c.findObstacle(cl, t.TP(p.Number), p)
		if obstacle == "" {
			continue
		}
		if took-x.election > x.limit {
			cl.Failf(property.FailoverTime,
				"%s-%d accepts no writes %d ms after the %s of broker %d, expected at most %d ms besides %d ms "+
					"without a controller: %s", t.Name, p.Number, took/event.Millisecond, x.kind, x.node,
				x.limit/event.Millisecond, x.election/event.Millisecond, obstacle)
		}
		return false
	}
	c.notePeaks(cl, x, took)
	return true
}

func (c *failoverChecker) notePeaks(cl *cluster.Cluster, x *failover, took event.Time) {
	const ms = event.Millisecond
	c.notePeak("failover-after-"+x.kind+"-ms", int64((took-x.election)/ms), int64(x.limit/ms))
	if x.election > 0 {
		c.notePeak("failover-with-election-after-"+x.kind+"-ms", int64(took/ms), int64((x.limit+longestElection)/ms))
	}
	if !c.isLost(cl, event.NodeID(x.node)) {
		return // Its return may have ended the outage.
	}
	cl.Hit("check/large-broker-failed-over")
	if x.election > 0 {
		cl.Hit("check/large-controller-failed-over")
	}
	if x.ofRack {
		cl.Hit("check/large-rack-failed-over")
	}
}

// findObstacle returns why a write to p with acks=all would fail or wait, or "". It ignores min.insync.replicas, and
// returns "" if no in-sync replica has survived.
func (c *failoverChecker) findObstacle(cl *cluster.Cluster, tp event.TP, p *metadata.Partition) string {
	lost := func(n event.NodeID) bool { return c.isLost(cl, n) }
	switch {
	case !slices.ContainsFunc(p.ISR, func(n event.NodeID) bool { return !lost(n) }):
		return ""
	case p.Leader == metadata.NoLeader || lost(p.Leader):
		return fmt.Sprintf("its leader is %d", p.Leader)
	}
	held, ok := cl.Replica(p.Leader, tp)
	if !ok || held.Replica.Role() != replica.Leader || held.Replica.Epoch() != p.LeaderEpoch {
		return fmt.Sprintf("broker %d has not taken over", p.Leader)
	}
	for _, worker := range cl.Broker(int(p.Leader)).Workers() {
		if worker.Image() == nil {
			return fmt.Sprintf("broker %d is not ready", p.Leader)
		}
		if _, routed := worker.Image().StoredPartition(tp); routed == nil || routed.Leader != p.Leader {
			return fmt.Sprintf("a router of broker %d does not know that it leads", p.Leader)
		}
	}
	for _, n := range held.Replica.Assignment().ISR {
		if lost(n) {
			return fmt.Sprintf("leader %d waits for broker %d", p.Leader, n)
		}
		if n != p.Leader && !held.Replica.FollowerMatches(n, cl.Ledger().Image().Broker(n).Epoch, 0) {
			return fmt.Sprintf("broker %d does not fetch from leader %d yet", n, p.Leader)
		}
	}
	return ""
}
