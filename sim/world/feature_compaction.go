package world

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/workload"
)

// compactionFeature configures the cleaner, and waits for the passes that are due.
type compactionFeature struct {
	featureDefaults
	lag     string     // what the last check found
	since   event.Time // first check that found it
	checkAt event.Time // next check
	cleaned int64      // the largest result of cleanOffsets so far
}

// compactionLimit is how long a pass may be due in a healthy cluster.
const compactionLimit = 20 * event.Second

func (*compactionFeature) configure(c *brokerSetup) {
	c.NewCodec = func() compact.Codec { return workload.Recompressor{Codec: kafka.NewCodec(kafka.Limits{})} }
	switch cleaner := c.header.Cleaner; {
	case !c.background:
		c.setInt("log.cleaner.backoff.ms", math.MaxInt64)
	case cleaner != nil:
		c.setInt("log.cleaner.backoff.ms", cleaner.BackoffMs)
		c.setInt("log.cleaner.dedupe.buffer.size", cleaner.MapBytes)
		c.setInt("log.cleaner.io.max.bytes.per.second", cleaner.Rate)
	}
}

// pending waits until no pass is due, and fails the run if one is not made.
func (f *compactionFeature) pending(w *World) string {
	if c := w.plan.Header.Cleaner; c == nil || !c.Converges || w.now < f.checkAt {
		return f.lag
	}
	f.checkAt = w.now + 20*event.Millisecond
	if lag := w.describeCompactionLag(); lag != f.lag {
		f.lag = lag
		f.since = w.now
	}
	if f.lag != "" && w.cleanOffsets() > f.cleaned {
		// A small key map covers a few offsets in each pass, so the time to finish has no bound of its own. The logs
		// are finite, and compactionLimit bounds each pass.
		f.cleaned = w.cleanOffsets()
		w.restartPhaseLimits()
	}
	if f.lag != "" && w.now > max(w.healthySince, f.since)+compactionLimit {
		w.Fail(property.CompactionProgress, f.lag)
	}
	return f.lag
}

// cleanOffsets returns the sum of the clean offsets of all running replicas.
func (w *World) cleanOffsets() (sum int64) {
	for id, n := range w.nodes {
		if !n.up || n.halted != 0 {
			continue
		}
		for held := range w.Replicas(id) {
			sum += held.Log.Compaction().Clean
		}
	}
	return sum
}

// describeCompactionLag describes a replica of the plan's topics that needs a pass, or returns "".
func (w *World) describeCompactionLag() string {
	for id, n := range w.nodes {
		if !n.up || n.halted != 0 {
			continue
		}
		for held := range w.Replicas(id) {
			a := held.Replica.Assignment()
			if !a.Limits.Compacted || w.plan.Header.TopicNamed(a.Name).Compacted == nil ||
				w.waivers.Skips("compaction", w.currentDamage(held.TP)) {
				continue
			}
			// A leader keeps expired tombstones for a while after a follower has copied from the clean part.
			p := w.ledger.Partition(held.TP)
			hasLed := slices.ContainsFunc(p.Elections, func(e ledger.Election) bool { return int(e.Node) == id })
			mayPurge := !hasLed || len(a.Replicas) == 1 && !p.Reassigned
			if key := dueBy(&held, n.clock.wall(w.now, w.trueWallMs()), mayPurge); key != "" {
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

// wasCompacted reports whether some replica has compacted the batch of p at offset. The batch was then committed, and
// a retry may be acknowledged by replicas that never held its records.
func (w *World) wasCompacted(n *node, p *event.ProducePartition, offset int64) bool {
	tp := event.TP{Topic: p.ID, Partition: p.Partition}
	if t := n.broker.Image().TopicNamed(p.Name); p.ID.IsZero() && t != nil {
		tp.Topic = t.ID
	}
	return offset < w.Rewritten(tp)
}
