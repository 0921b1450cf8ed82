// Package compaction is the scenario in which the cleaner runs, and must make every pass that is due.
package compaction

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

// Scenario configures the cleaner, and waits for the passes that are due.
type Scenario struct {
	scenario.Base
	lag     string // what the last check found
	goal    cluster.Goal
	checkAt event.Time // next check
}

// Configure implements scenario.Scenario.
func (*Scenario) Configure(c *scenario.BrokerConfig) {
	c.NewCodec = func() compact.Codec { return workload.Recompressor{Codec: kafka.NewCodec(kafka.Limits{})} }
	switch cleaner := c.Header.Cleaner; {
	case !c.Start.Background:
		c.SetInt("log.cleaner.backoff.ms", math.MaxInt64)
	case cleaner != nil:
		c.SetInt("log.cleaner.backoff.ms", cleaner.BackoffMs)
		c.SetInt("log.cleaner.dedupe.buffer.size", cleaner.MapBytes)
		c.SetInt("log.cleaner.io.max.bytes.per.second", cleaner.Rate)
	}
}

// Pending waits until no pass is due, and fails the run if one is not made.
func (sc *Scenario) Pending(r *scenario.Run) string {
	if c := r.Header().Cleaner; c == nil || !c.Converges || r.Now() < sc.checkAt {
		return sc.lag
	}
	r.Count(property.CompactionProgress)
	sc.checkAt = r.Now() + 20*event.Millisecond
	sc.lag = describeCompactionLag(r)
	if sc.lag == "" {
		sc.goal = cluster.Goal{}
		return ""
	}
	// A small key map covers a few offsets in each pass, so the time to finish has no bound of its own.
	r.Approach("clean offsets", -cleanOffsets(r))
	sc.goal.Observe(r.Cluster, sc.lag, 0)
	if sc.goal.IsStalled(r.Cluster, cluster.StallTime) {
		r.Fail(property.CompactionProgress, sc.lag)
	}
	return sc.lag
}

// cleanOffsets returns the sum of the clean offsets of all running replicas.
func cleanOffsets(r *scenario.Run) (sum int64) {
	for id := range r.NodeCount() {
		if s := r.Status(id); !s.Running || s.Halted {
			continue
		}
		for held := range r.Replicas(id) {
			sum += held.Log.Compaction().Clean
		}
	}
	return sum
}

// describeCompactionLag describes a replica of the plan's topics that needs a pass, or returns "".
func describeCompactionLag(r *scenario.Run) string {
	for id := range r.NodeCount() {
		if s := r.Status(id); !s.Running || s.Halted {
			continue
		}
		for held := range r.Replicas(id) {
			a := held.Replica.Assignment()
			if !a.Limits.Compacted || r.Header().TopicNamed(a.Name).Compacted == nil ||
				r.Skips(property.CompactionProgress, r.CurrentDamage(held.TP)) {
				continue
			}
			// A leader keeps expired tombstones for a while after a follower has copied from the clean part.
			p := r.Ledger().Partition(held.TP)
			hasLed := slices.ContainsFunc(p.Elections, func(e ledger.Election) bool { return int(e.Node) == id })
			mayPurge := !hasLed || len(a.Replicas) == 1 && !p.Reassigned
			if key := dueBy(&held, r.NodeReachedMs(id), mayPurge); key != "" {
				return fmt.Sprintf("%s-%d on node %d is compacted only below offset %d, although %s requires a pass",
					a.Name, held.TP.Partition, id, held.Log.Compaction().Clean, key)
			}
		}
	}
	return ""
}

// dueBy returns what requires a pass over a replica at the wall time, or "". It considers only logs whose
// records are all stable and older than min.compaction.lag.ms.
func dueBy(held *shard.ReplicaView, wall int64, mayPurge bool) string {
	l, policy := held.Log, held.Replica.Assignment().Limits.Compaction
	stable := held.Producers().LastStable(min(held.Replica.HighWatermark(), l.Flushed()))
	if len(held.Damage) > 0 || held.Rebuilding || stable < l.End() || l.Compaction().Rewritten > l.End() {
		return ""
	}
	var dirty, total int64
	overdue := false
	for i := range l.Segments() {
		g := &l.Segments()[i]
		if g.MaxTimestamp > wall-policy.MinLagMs {
			return ""
		}
		isDirty := g.Size > 0 && g.End > max(l.Compaction().Clean, l.Start())
		overdue = overdue || isDirty && wall-max(g.First, 0) > policy.MaxLagMs
		if g != l.Active() {
			total += g.Size
			if isDirty {
				dirty += g.Size
			}
		}
	}
	state := l.Compaction()
	switch {
	case mayPurge && l.Start() < state.Tombstones && state.Tombstones <= l.Active().Base &&
		wall-state.TombstonesSince >= policy.DeleteRetentionMs:
		return "delete.retention.ms"
	case state.Clean > max(l.Start(), l.Segments()[l.Find(min(state.Clean, l.End()))].Base) &&
		state.Clean < l.Active().Base:
		return "a full key map"
	case overdue:
		return "max.compaction.lag.ms"
	case dirty > 0 && dirty*1000 >= total*policy.MinDirtyPermille:
		return "min.cleanable.dirty.ratio"
	}
	return ""
}
