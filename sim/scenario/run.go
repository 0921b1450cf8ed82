package scenario

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// SettleEvents limits the events in which a phase without faults makes no progress, as Run.Work counts them.
const SettleEvents = 400_000

// Run is a cluster with the clients of a plan, and the limits within which its current phase must end.
type Run struct {
	*cluster.Cluster
	header *fault.Header

	clients    []*client
	unfinished int    // see ClientsDone
	arrivals   uint64 // event numbers that the clients have taken to receive bytes

	healedAt   event.Time
	goal       cluster.Goal // the end of the phase
	observedAt event.Time   // when the clients' part of it was last observed
	advancedAt event.Time   // the latest result of its AdvancedAt
	workThen   uint64       // the result of Work at that time
}

// NewRun returns a run of h without clients, on a new cluster whose nodes are down.
func NewRun(h *fault.Header, cfg cluster.Config) *Run {
	r := &Run{header: h}
	cfg.ClientLinks = r.clientLinks
	if h.ACLs || h.Pools {
		cfg.Identify = r.identify
	}
	r.Cluster = cluster.New(cfg)
	r.Attach(cluster.Hooks{OnPhase: r.onPhase})
	return r
}

// Header returns the configuration of the run. The caller must not modify it.
func (r *Run) Header() *fault.Header { return r.header }

func (r *Run) onPhase(*cluster.Cluster) {
	r.healedAt = cmp.Or(r.healedAt, r.Now())
	r.RestartLimits()
}

// HealedAt returns when the chaos phase ended, or 0 if it has not.
func (r *Run) HealedAt() event.Time { return r.healedAt }

// PeerRoundTrip returns the longest round trip between two brokers, with a flush.
func (r *Run) PeerRoundTrip() event.Time { return 2*r.header.PeerDelay() + r.header.Disk.Flush }

// SkipsForLoss reports whether damage may have destroyed the last copy of data that the named goal needs, and counts
// that as Cluster.Skips does. One bad disk among intact replicas does not qualify.
func (r *Run) SkipsForLoss(goal property.Name) bool {
	return r.Skips(goal, waiver.Of(waiver.Damage|waiver.Quorum|waiver.Halt).Since(r.Event()))
}

// ExceedsLimits reports whether a phase without faults has come no closer to its end for too much time or too many
// events. Clients that get on with their finite plans advance it, and so do replicas that catch up and calls of
// Approach. The caller must call it after each event.
func (r *Run) ExceedsLimits() bool {
	if p := r.Phase(); p == cluster.PhaseChaos || p == cluster.PhaseEnd {
		return false
	}
	r.goal.ObserveCopies(r.Cluster)
	if r.Now() >= r.observedAt+event.Second || r.Work() > r.workThen+r.eventLimit() {
		r.observedAt = r.Now()
		r.Approach("clients", -int64(r.clientProgress()))
	}
	if r.advancedAt != r.goal.AdvancedAt() || !r.CanAct() {
		r.advancedAt = r.goal.AdvancedAt()
		r.workThen = r.Work()
	}
	return r.goal.IsStalled(r.Cluster, cluster.SettleTime) || r.Work() > r.workThen+r.eventLimit()
}

// Approach records the distance of a part of what the current phase waits for; see cluster.Goal.
func (r *Run) Approach(part any, distance int64) { r.goal.Observe(r.Cluster, part, distance) }

// RestartLimits gives the current phase a new goal, as when a scenario adds work to it.
func (r *Run) RestartLimits() {
	r.goal = cluster.Goal{}
	r.observedAt = r.Now()
	r.workThen = r.Work()
	r.Approach("clients", -int64(r.clientProgress()))
}

// RenewLimits restarts the limits every second. It is for a scenario that has tighter limits on time, and in which the
// events of a busy cluster say nothing about progress.
func (r *Run) RenewLimits() {
	if r.Now() > r.goal.AdvancedAt()+event.Second {
		r.RestartLimits()
	}
}

// Work is Cluster.Work without the arrivals at the clients.
func (r *Run) Work() uint64 { return r.Cluster.Work() - r.arrivals }

// eventLimit returns SettleEvents, scaled to the cluster. In a large one, each shard may poll each broker.
func (r *Run) eventLimit() uint64 {
	if h := r.header; h.Large != nil {
		return SettleEvents * uint64(1+h.NodeCount()*h.WorkerCount()/8)
	}
	return SettleEvents
}
