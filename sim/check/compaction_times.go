package check

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// compactionTimeChecker checks that compaction waits for min.compaction.lag.ms and delete.retention.ms. It checks the
// first replica to compact an offset, because the others may inherit its state. Its maps are never iterated.
type compactionTimeChecker struct {
	clocks   []wallClock // by node
	replicas map[*ledger.Replica]*compactedReplica
	furthest map[event.TP]event.Compaction
	waits    map[tombstoneWait]bool // those that a pass has begun
}

// tombstoneWait is the wall time since which the tombstones of a partition below an offset wait to expire.
type tombstoneWait struct {
	tp           event.TP
	below, since int64
}

// wallClock summarizes the readings of a clock that can jump, in milliseconds.
type wallClock struct {
	now, highest int64
	reached      int64 // the latest time by which the node has expired data
	setBack      int64 // sum of its backward jumps
}

// compactedReplica is a replica as of its last change.
type compactedReplica struct {
	log   *log.Log
	state log.Compaction
	clock wallClock // when state last changed
	// The lowest values that the configs have had. A pass may have begun before they changed.
	minLagMs, deleteRetentionMs int64
}

func attachCompactionPasses(r *run) cluster.Hooks {
	c := &compactionTimeChecker{
		replicas: map[*ledger.Replica]*compactedReplica{}, furthest: map[event.TP]event.Compaction{},
		waits: map[tombstoneWait]bool{},
	}
	for range r.header.NodeCount() {
		c.clocks = append(c.clocks, wallClock{now: math.MinInt64, highest: math.MinInt64, reached: math.MinInt64})
	}
	passes := &passChecker{
		erases: r.header.Store.EraseAfter > 0, histories: r.compaction, clocks: c.clocks,
		replicas: map[*ledger.Replica]*cleanedReplica{}, fullAt: make([]uint64, len(c.clocks)),
	}
	onStepped := func(cl *cluster.Cluster, node int) {
		c.clocks[node].reached = max(c.clocks[node].reached, cl.Reached())
	}
	return cluster.Hooks{OnEvent: c.onEvent, OnChange: c.onChange, OnStepped: onStepped}.Then(
		cluster.Hooks{OnEvent: passes.onEvent, OnChange: passes.onChange, OnAppend: passes.onAppend})
}

func (c *compactionTimeChecker) onEvent(_ *cluster.Cluster, node int, ev *event.Event) {
	clock := &c.clocks[node]
	if ev.Wall < clock.now {
		clock.setBack += clock.now - ev.Wall
	}
	clock.now, clock.highest = ev.Wall, max(clock.highest, ev.Wall)
}

func (c *compactionTimeChecker) onChange(cl *cluster.Cluster, change ledger.Change) {
	r := change.Replica
	if change.View == nil || !r.Limits.Compacted && c.replicas[r] == nil {
		return
	}
	last := c.replicas[r]
	if last == nil {
		last = &compactedReplica{minLagMs: math.MaxInt64, deleteRetentionMs: math.MaxInt64}
		c.replicas[r] = last
	}
	last.minLagMs = min(last.minLagMs, r.Limits.Compaction.MinLagMs)
	last.deleteRetentionMs = min(last.deleteRetentionMs, r.Limits.Compaction.DeleteRetentionMs)

	state := r.Log.Compaction()
	if last.log == r.Log && last.state == state {
		return
	}
	wait := tombstoneWait{r.Partition.TP, state.Tombstones, state.TombstonesSince}
	if last.log == r.Log {
		report(cl, c.checkPass(r, last, state))
		c.waits[wait] = true
	} else if wait.below > 0 && !c.waits[wait] {
		cl.Failf(property.CompactionDelay, "node %d recovers %s with tombstones below offset %d that have waited "+
			"since %d, but no pass has covered them at that time", r.Node, r.Partition, wait.below, wait.since)
	}
	last.log, last.state, last.clock = r.Log, state, c.clocks[r.Node]
	furthest := c.furthest[r.Partition.TP]
	furthest.Purged, furthest.Clean = max(furthest.Purged, state.Purged), max(furthest.Clean, state.Clean)
	c.furthest[r.Partition.TP] = furthest
}

// checkPass checks the change of a log's compaction state to next.
func (c *compactionTimeChecker) checkPass(r *ledger.Replica, last *compactedReplica, next log.Compaction) violation {
	clock, furthest, prev := c.clocks[r.Node], c.furthest[r.Partition.TP], last.state
	if next.Clean > furthest.Clean && last.minLagMs > 0 {
		dirty := r.Path.Below(next.Clean).From(max(prev.Clean, prev.Rewritten, r.Start))
		if _, newest := dirty.Measure(); len(dirty) > 0 && newest >= 0 && newest > clock.reached-last.minLagMs {
			return violated(property.CompactionDelay, "node %d compacts %s up to offset %d at %d, although a record "+
				"has timestamp %d and min.compaction.lag.ms is %d", r.Node, r.Partition, next.Clean, clock.reached,
				newest, last.minLagMs)
		}
	}
	if next.Purged > furthest.Purged &&
		(next.Purged > prev.Tombstones || clock.reached-prev.TombstonesSince < last.deleteRetentionMs) {
		return violated(property.CompactionDelay, "node %d removes tombstones or markers of %s below offset %d at %d, "+
			"although those below %d have waited since %d and delete.retention.ms is %d", r.Node, r.Partition,
			next.Purged, clock.reached, prev.Tombstones, prev.TombstonesSince, last.deleteRetentionMs)
	}
	earliest := last.clock.now - (clock.setBack - last.clock.setBack)
	if next.Tombstones > prev.Tombstones && next.TombstonesSince < earliest {
		return violated(property.CompactionDelay, "node %d lets the tombstones of %s below offset %d wait since %d, "+
			"but their pass ended after %d", r.Node, r.Partition, next.Tombstones, next.TombstonesSince, earliest)
	}
	return violation{}
}
