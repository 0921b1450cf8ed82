package scenario

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// SettleEvents limits the events of a phase without faults, as Run.Work counts them.
const SettleEvents = 400_000

// Run is a cluster with the clients of a plan, and the limits within which its current phase must end.
type Run struct {
	*cluster.Cluster
	header *fault.Header

	clients    []*client
	unfinished int    // see ClientsDone
	arrivals   uint64 // event numbers that the clients have taken to receive bytes

	healedAt       event.Time
	limitsAt       event.Time // when the limits of the phase last began
	limitsWork     uint64     // the result of Work when the event limit last began
	limitsProgress int        // likewise, of clientProgress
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
	if r.healedAt == 0 {
		r.healedAt = r.Now()
	}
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

// ExceedsLimits reports whether a phase without faults has taken too much time or too many events. The caller must call
// it after each event.
func (r *Run) ExceedsLimits() bool {
	if r.Now() < r.PausesEnd() { // the limits count from the end of the last pause
		r.RestartLimits()
	}
	if r.Work() > r.limitsWork+r.eventLimit() && r.clientProgress() > r.limitsProgress {
		// The event limit detects a livelock. Clients that get on with their finite plans are not in one, however much
		// background work the brokers do meanwhile.
		r.RestartEventLimit()
	}
	if p := r.Phase(); p == cluster.PhaseChaos || p == cluster.PhaseEnd {
		return false
	}
	return r.IsOverdue(r.limitsAt+cluster.SettleTime) || r.exceedsEventLimit()
}

// RestartLimits makes the time and event limits of the current phase count from now.
func (r *Run) RestartLimits() {
	r.limitsAt = r.Now()
	r.RestartEventLimit()
}

// RestartEventLimit does that for the event limit alone.
func (r *Run) RestartEventLimit() { r.limitsWork, r.limitsProgress = r.Work(), r.clientProgress() }

// RenewLimits restarts the limits every second. It is for a scenario that has tighter limits on time, and in which the
// events of a busy cluster say nothing about progress.
func (r *Run) RenewLimits() {
	if r.Now() > r.limitsAt+event.Second {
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

// IsOverdue reports whether deadline has passed by more than the replication throttles can delay the copies.
func (r *Run) IsOverdue(deadline event.Time) bool {
	return r.Now() > deadline && r.Now() > deadline+r.throttledTime()
}

// exceedsEventLimit reports whether the phase has had too many events. The brokers' background work continues while
// the throttles delay the copies, so the limit grows with that time.
func (r *Run) exceedsEventLimit() bool {
	limit := r.eventLimit()
	end := r.limitsWork + limit
	return r.Work() > end &&
		r.Work() > end+limit*uint64(r.throttledTime()/event.Second)/uint64(cluster.SettleTime/event.Second)
}

// throttledTime returns how long the throttles take to copy each throttled partition to all its followers, if one
// broker leads them all. A topic is throttled by its config, and any partition by a move of self-healing.
func (r *Run) throttledTime() event.Time {
	h := r.header
	var sending, fetching event.Time
	for _, p := range r.Ledger().Partitions() {
		_, meta := r.Ledger().Image().StoredPartition(p.TP)
		if meta == nil || !h.TopicNamed(p.Name).Throttled && (h.Healing == nil || !p.Reassigned) {
			continue
		}
		size := int64(0)
		for _, id := range meta.Replicas {
			size = max(size, r.LogBytes(int(id), p.TP))
		}
		copyTime := func(rate int64) event.Time {
			if h.Healing != nil { // A move lowers the rate of its brokers for all their throttled partitions.
				rate = min(cmp.Or(rate, h.Healing.Rate), h.Healing.Rate)
			}
			if rate == 0 {
				return 0
			}
			return event.Time(size) * event.Second / event.Time(rate)
		}
		sending += event.Time(len(meta.Replicas)-1) * copyTime(h.LeaderRate)
		fetching += copyTime(h.FollowerRate)
	}
	return max(sending, fetching)
}
