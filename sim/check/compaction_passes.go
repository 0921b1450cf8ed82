package check

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// passChecker reads each segment that compaction writes, in the step that adds it to the log. A later pass or a later
// record of the same key would hide most mistakes.
type passChecker struct {
	erases    bool // the brokers erase removed records
	histories *compactionChecker
	clocks    []wallClock                         // by node
	fullAt    []uint64                            // by node: the last event number with a full disk, or 0
	replicas  map[*ledger.Replica]*cleanedReplica // never iterated
}

// cleanedReplica is a replica of a compacted partition as of its last change.
type cleanedReplica struct {
	ledger.Progress
	limits   event.TopicLimits
	state    log.Compaction
	segments []log.Segment

	pass    *observedPass // nil between passes
	endedAt uint64        // event number at which the last pass ended
	// reconfigured is set if the limits have changed since the last pass ended. The next may have begun before that.
	reconfigured bool
	markers      []int64 // logScan.markers of the last pass
	removals     []removal
}

// observedPass is the groups of segments that a pass has replaced so far.
type observedPass struct {
	*logScan
	before log.Compaction
	inputs []log.Segment
	group  int // index in inputs of the last group
	// uncertain is set if the groups may belong to two passes, because the log start offset has overtaken the first.
	uncertain bool
}

// removal is a range of a log that lacks records. The compaction state must show that for as long as the log has it.
type removal struct {
	base, end int64
	revision  uint32 // of the segment; 0 for a batch that a follower has copied
	purged    int64
	state     log.Compaction // after the segment was added
}

// reportLog reports a violation in the log of r.
func reportLog(cl *cluster.Cluster, r *ledger.Replica, f violation, scopes ...waiver.Scope) {
	if f.Text == "" {
		return
	}
	f.Text = fmt.Sprintf("%s on node %d %s", r.Partition, r.Node, f.Text)
	report(cl, f, append(scopes, r.Partition.Damage())...)
}

func (c *passChecker) onEvent(cl *cluster.Cluster, node int, ev *event.Event) {
	s := cl.Store(node, event.Machine{Role: event.RoleShard, Index: uint8(broker.WorkerOf(ev.To))})
	if ev.Status == event.StatusNoSpace || c.fullAt[node] > 0 && s != nil && s.Full() {
		c.fullAt[node] = cl.Event()
	}
}

func (c *passChecker) onChange(cl *cluster.Cluster, change ledger.Change) {
	r := change.Replica
	last := c.replicas[r]
	if change.View == nil && last != nil {
		last.removals = nil // The next log is another copy, for example on another disk, and is compacted by itself.
	}
	if change.View == nil || last == nil && !r.Limits.Compacted && r.Rewritten == 0 && r.Start == 0 {
		return
	}
	if last == nil {
		last = &cleanedReplica{}
		c.replicas[r] = last
	}
	last.reconfigured = last.reconfigured || last.limits != r.Limits

	switch {
	case last.Log != r.Log:
		reportLog(cl, r, last.checkRecovered(r), waiver.Of(waiver.Files|waiver.StaleFiles).On(r.Node))
		*last = cleanedReplica{removals: last.removals}
	case last.Generation != r.Generation:
		c.onNewGeneration(cl, r, last)
	}

	if last.Log != r.Log || last.Generation != r.Generation || last.Start != r.Start ||
		last.ActiveBase != r.ActiveBase || last.Rebuilding != r.Rebuilding || last.Damaged != r.Damaged {
		last.segments = append(last.segments[:0], r.Log.Segments()...)
	}
	last.Progress, last.limits, last.state = r.Progress, r.Limits, r.Log.Compaction()
}

// onNewGeneration handles a truncation or a replacement of segments.
func (c *passChecker) onNewGeneration(cl *cluster.Cluster, r *ledger.Replica, last *cleanedReplica) {
	segments := r.Log.Segments()
	i := slices.IndexFunc(segments, func(g log.Segment) bool {
		return g.Revision > 0 && !hasRevision(last.segments, g.Base, g.Revision)
	})
	if i < 0 || !r.Known || c.histories.partitions[r.Partition.TP] == nil {
		last.pass, last.markers = nil, nil
		last.removals = slices.DeleteFunc(last.removals, func(x removal) bool {
			return x.revision > 0 || x.end > r.End || x.end <= r.Start
		})
		return
	}
	cl.Count(property.CompactionSubsequence, property.LatestValue, property.CompactionDelay, property.CompactionBounds)
	f := c.checkReplacement(cl, r, last, &segments[i])
	if f.Text != "" {
		last.pass, last.markers = nil, nil
	}
	unreadable := waiver.Of(waiver.Files | waiver.Unsynced).On(r.Node).In(r.Partition.TP)
	reportLog(cl, r, f, unreadable.Since(cl.Event()))
}

func hasRevision(segments []log.Segment, base int64, revision uint32) bool {
	return slices.ContainsFunc(segments, func(g log.Segment) bool { return g.Base == base && g.Revision == revision })
}

// readSegment returns the contents of a segment that compaction has written.
func readSegment(cl *cluster.Cluster, r *ledger.Replica, g *log.Segment) []byte {
	node, tp := int(r.Node), r.Partition.TP
	file := event.File{Kind: event.FileSegment, Topic: tp.Topic, Partition: tp.Partition, Base: g.Base}
	file.Revision, file.Store.Role = g.Revision, event.RoleShard
	for i := range cl.Shards(node) {
		if held, ok := cl.Broker(node).Shard(i).Replica(tp); ok && held.Log == r.Log {
			return cl.Disk(node).View(file)
		}
		file.Store.Index++
	}
	return nil
}

// omitsOnlyDeleted reports whether g can be the first segment without its batches below the log start offset. It must
// have every later batch as it was appended, unless an earlier pass has compacted them.
func (c *cleanedReplica) omitsOnlyDeleted(r *ledger.Replica, g *log.Segment) bool {
	if len(c.segments) == 0 {
		return false
	}
	old := &c.segments[0]
	appended, _ := r.Path.Below(g.End).From(g.Base).Measure()
	return old.Base < g.Base && g.Base <= r.Start && g.End == old.End &&
		(g.Size == appended || g.Base < c.state.Rewritten && g.Size < old.Size)
}

// checkReplacement checks the new segment g.
func (c *passChecker) checkReplacement(
	cl *cluster.Cluster, r *ledger.Replica, last *cleanedReplica, g *log.Segment,
) violation {
	if last.pass == nil || last.pass.next != g.Base {
		last.pass = &observedPass{logScan: c.histories.newScan(r), before: last.state}
	} else if g.Base <= r.Start {
		last.pass.uncertain = true
	}
	pass, state := last.pass, r.Log.Compaction()
	if f := pass.addAll(readSegment(cl, r, g)); f.Text != "" {
		return f
	}
	erasure := c.erases && last.omitsOnlyDeleted(r, g)
	switch {
	case pass.next != g.End:
		return violated(property.CompactionSubsequence, "has a segment [%d, %d) whose batches end at offset %d", g.Base,
			g.End, pass.next)
	case !r.Limits.Compacted && !erasure:
		return violated(property.CompactionDelay, "is compacted, although cleanup.policy does not ask for that")
	case pass.undecided > 0:
		return violated(property.CompactionDelay, "is compacted up to offset %d, but the record at %d is not stable",
			g.End, pass.undecided-1)
	case g.End > r.Flushed:
		return violated(property.CompactionDelay, "is compacted up to offset %d, but flushed only up to %d",
			g.End, r.Flushed)
	case state.Rewritten < max(g.End, last.state.Rewritten) && state.Rewritten < r.End:
		return violated(property.CompactionBounds, "has replaced the offsets below %d, but reports only those below %d",
			max(g.End, last.state.Rewritten), state.Rewritten)
	case state.Clean > max(g.End, last.state.Clean) || state.Tombstones > max(g.End, last.state.Tombstones):
		return violated(property.CompactionBounds, "has the state %+v after a pass up to offset %d, which allows "+
			"Clean up to %d and Tombstones up to %d", state, g.End, max(g.End, last.state.Clean),
			max(g.End, last.state.Tombstones))
	}
	if f := pass.checkBounds(); f.Text != "" {
		return f
	}

	last.removals = slices.DeleteFunc(last.removals, func(x removal) bool {
		return x.base == g.Base && x.revision == g.Revision
	})
	last.removals = append(last.removals, removal{g.Base, g.End, g.Revision, pass.purged, state})
	if erasure && state.Clean == last.state.Clean && state.TombstonesSince == last.state.TombstonesSince {
		pass.uncertain = true // It may also be the start of a compaction that has removed nothing so far.
		return violation{}
	}
	cl.Count(property.CompactionLayout)
	if f := last.checkGroup(r, g); f.Text != "" {
		return f
	}
	waitChanged := state.Tombstones != last.state.Tombstones || state.TombstonesSince != last.state.TombstonesSince
	if state.Clean <= last.state.Clean && !waitChanged {
		return violation{}
	}

	// The pass is complete.
	f := last.checkExpiry(r, waitChanged)
	endedWait := waitChanged && last.state.Tombstones > 0
	if c.fullAt[r.Node] > last.endedAt && metadata.IsCoordinatorTopic(r.Partition.Name) {
		cl.Exempt(property.CompactionLayout, "disk-full") // The pass may have begun early, in order to free space.
	} else if f.Text == "" && !last.reconfigured && !pass.uncertain && !endedWait {
		f = pass.checkDue(r, c.clocks[r.Node].highest)
	}
	last.endedAt = cl.Event()
	last.pass, last.markers, last.reconfigured = nil, pass.markers, false
	return f
}

// checkGroup checks which segments g has replaced, and that retention treats it as it would have treated them.
func (c *cleanedReplica) checkGroup(r *ledger.Replica, g *log.Segment) violation {
	pass := c.pass
	previous := pass.inputs[pass.group:]
	pass.group = len(pass.inputs)
	newest := int64(-1)
	for i := range c.segments {
		if input := &c.segments[i]; input.End > g.Base && input.Base < g.End {
			pass.inputs = append(pass.inputs, *input)
			newest = max(newest, input.MaxTimestamp)
		}
	}
	group := pass.inputs[pass.group:]
	switch {
	case g.MaxTimestamp != newest || g.First != group[0].First:
		return violated(property.CompactionBounds, "has a segment [%d, %d) with the first and largest timestamps %d "+
			"and %d, expected %d and %d", g.Base, g.End, g.First, g.MaxTimestamp, group[0].First, newest)
	case c.reconfigured:
	case !mayMerge(&r.Limits, group):
		return violated(property.CompactionLayout, "has merged %d segments into [%d, %d), beyond the limits %+v",
			len(group), g.Base, g.End, r.Limits)
	case len(previous) > 0 && !pass.uncertain && mayMerge(&r.Limits, slices.Concat(previous, group[:1])):
		return violated(property.CompactionLayout, "has not merged the segments on both sides of offset %d, within "+
			"the limits %+v", g.Base, r.Limits)
	}
	return violation{}
}

// mayMerge reports whether segments fit in one. If retention applies, that must not keep old records for much longer.
func mayMerge(limits *event.TopicLimits, segments []log.Segment) bool {
	size := segments[0].Size
	for i := 1; i < len(segments); i++ {
		size += segments[i].Size
		span := segments[i].MaxTimestamp - segments[0].First
		if size > limits.SegmentBytes ||
			limits.Deleted && limits.RetentionMs >= 0 && span > min(limits.SegmentMs, limits.RetentionMs) {
			return false
		}
	}
	return true
}

// checkExpiry checks that a complete pass has removed the tombstones and markers whose wait it has ended, and that the
// others wait. compactionTimeChecker checks the length of the wait.
func (c *cleanedReplica) checkExpiry(r *ledger.Replica, waitChanged bool) violation {
	pass, state := c.pass, r.Log.Compaction()
	end := min(state.Clean, pass.next)
	check := func(kind string, offset int64, removable, waits bool) violation {
		switch {
		case offset < r.Start || offset+1 >= end:
		case waitChanged && offset < c.state.Tombstones && removable:
			return violated(property.CompactionLayout, "still has the %s at offset %d, although those below %d no "+
				"longer wait to expire", kind, offset, c.state.Tombstones)
		case state.Tombstones == 0 && waits:
			return violated(property.CompactionLayout, "has a %s at offset %d that does not wait to expire", kind,
				offset)
		}
		return violation{}
	}
	for _, offset := range pass.tombstones {
		if f := check("tombstone", offset, true, true); f.Text != "" {
			return f
		}
	}
	// A marker outlasts its records by one pass, and goes only when the purged offset rises.
	raisesPurged := c.state.Tombstones > pass.before.Purged && !pass.uncertain
	for _, offset := range pass.markers {
		removable := raisesPurged && slices.Contains(c.markers, offset)
		if f := check("marker", offset, removable, end > state.Purged); f.Text != "" {
			return f
		}
	}
	return violation{}
}

// checkDue checks that a complete pass, which has removed no expired tombstones, had a reason to begin. It may have
// planned to cover all sealed segments. wall is the highest reading of the node's clock.
func (p *observedPass) checkDue(r *ledger.Replica, wall int64) violation {
	policy, segments := r.Limits.Compaction, r.Log.Segments()
	if policy.MaxLagMs == math.MaxInt64 && r.Partition.Name == event.OffsetsTopic {
		policy.MaxLagMs = 86_400_000 // docs/operating/erasure.md
	}
	var dirty, total int64
	for _, g := range slices.Concat(p.inputs, segments[r.Log.Find(p.next):len(segments)-1]) {
		total += g.Size
		if g.End <= p.before.Clean {
			continue
		}
		dirty += g.Size
		if g.Base < p.before.Clean || wall-max(g.First, 0) > policy.MaxLagMs {
			return violation{}
		}
	}
	if dirty*1000 < total*policy.MinDirtyPermille {
		return violated(property.CompactionLayout, "is compacted although at most %d of %d bytes were dirty, under %+v",
			dirty, total, policy)
	}
	return violation{}
}

// onAppend checks that a follower's compaction state describes each compacted batch that it copies.
func (c *passChecker) onAppend(cl *cluster.Cluster, a ledger.Append) {
	r, b := a.Replica, a.Data
	if r.Role == replica.Leader || a.Batch == nil || b.Count() == a.Batch.Header.Count() {
		return
	}
	last := c.replicas[r]
	if last == nil || c.histories.partitions[r.Partition.TP] == nil {
		return
	}
	scan := c.histories.newScan(r)
	f := scan.add(b, a.Batch)
	if f.Text == "" {
		x := removal{base: b.BaseOffset(), end: b.NextOffset(), purged: scan.purged}
		last.removals = append(last.removals, x)
		f = x.check(r.Log.Compaction())
	}
	reportLog(cl, r, f)
}

func (x *removal) check(state log.Compaction) violation {
	if state.Rewritten >= x.end && state.Purged >= x.purged {
		return violation{}
	}
	return violated(property.CompactionBounds, "lacks records of [%d, %d), and tombstones or markers below %d, but "+
		"has the state %+v", x.base, x.end, x.purged, state)
}

// checkRecovered checks that a new log of r has the compaction state of the removals that have survived, and forgets
// the others.
func (c *cleanedReplica) checkRecovered(r *ledger.Replica) violation {
	all, state := c.removals, r.Log.Compaction()
	c.removals = nil
	waitIsKnown := true
	for _, x := range all {
		survives := r.Start < x.end && x.end <= min(r.End, c.Flushed)
		if x.revision > 0 {
			survives = survives && hasRevision(r.Log.Segments(), x.base, x.revision)
			// The segment of a later pass may have been deleted since.
			sameWait := x.state.Tombstones == state.Tombstones && x.state.TombstonesSince == state.TombstonesSince
			waitIsKnown = sameWait || waitIsKnown && !survives
		}
		if !survives {
			continue
		}
		if f := x.check(state); f.Text != "" {
			f.Text = "is recovered, and " + f.Text
			return f
		}
		x.state = state
		c.removals = append(c.removals, x)
	}
	if !waitIsKnown {
		return violated(property.CompactionBounds, "is recovered with the state %+v, whose wait for tombstones does "+
			"not belong to its segments", state)
	}
	return violation{}
}
