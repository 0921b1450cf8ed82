package scenario

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// Aged reports disk space as the server does, and suspends all hosts as the plan says
// (docs/internals/design/simulator.md#large-and-aged-runs). It replaces the other scenarios, whose configurations and
// limits suit runs of seconds.
type Aged struct {
	Base
	reportAt event.Time
	goal     cluster.Goal // the rest before the next suspension
	next     int          // index of the next suspension
}

// Configure gives the coordinators few partitions and small segments, and makes the index of aborted transactions
// small enough to fill. It changes no lifetime.
func (*Aged) Configure(c *BrokerConfig) {
	c.SetGroupCoordinator()
	c.Set("transaction.state.log.num.partitions", "2")
	c.Set("transaction.state.log.segment.bytes", "4096")
	c.AbortedIndex = 8
	c.FirstProducerEpoch = c.Header.Aged.FirstEpoch
}

// Step implements Scenario.
func (sc *Aged) Step(r *Run) {
	if r.Now() < sc.reportAt {
		return
	}
	sc.reportAt = r.Now() + event.LoadInterval
	if sc.suspend(r) {
		return
	}
	size := r.Header().Healing.DiskBytes
	for node := range r.NodeCount() {
		if s := r.Status(node); s.Listening && s.Ready {
			dir := event.DirSpace{Size: size, Free: size - r.Disk(node).Used()}
			dir.Shards = fault.UpTo(s.Workers)
			r.ReportSpace(node, dir)
		}
	}
}

// suspend begins the next suspension if it is due, and reports whether it did. It fails the run if the clients or the
// brokers do not come to rest.
func (sc *Aged) suspend(r *Run) bool {
	list := r.Header().Aged.Suspensions[sc.next:]
	if len(list) == 0 || r.Now() < list[0].From {
		return false
	}
	s := list[0]
	if r.Now() >= s.Until {
		sc.next++
		sc.goal = cluster.Goal{}
		return false
	}
	busy := slices.ContainsFunc(r.clients, func(c *client) bool { return c.NextDeadline() < s.Until || c.IsWaiting() })
	if busy || !r.AtRest() {
		sc.goal.ObserveCopies(r.Cluster)
		if sc.goal.IsStalled(r.Cluster, cluster.SettleTime) {
			r.Failf(property.Liveness, "the cluster has come no closer to rest in %d s: %s",
				cluster.SettleTime/event.Second,
				r.DescribePending(r.DescribeClients()...))
		}
		return false
	}
	sc.next++
	sc.goal = cluster.Goal{}
	sc.reportAt = s.Until
	r.Suspend(s.Until - r.Now())
	r.Note(0, "suspend", uint64(s.Until), nil)
	return true
}
