package mirror

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/pretty"
)

// gapChecker watches the target's appends for skipped offsets, which a later trim would hide from readers
// (mirror-skips).
type gapChecker struct {
	cluster.NopObserver
	*run
	firstRecord map[event.TP]int64 // the end of the first batch that is no filler; never iterated
}

// Appending implements event.Observer.
func (c *gapChecker) Appending(tp event.TP, batch []byte) {
	b := record.Batch(batch)
	m, isMarker := b.Marker()
	if !b.IsFiller() {
		c.firstRecord[tp] = min(b.NextOffset(), cmp.Or(c.firstRecord[tp], b.NextOffset()))
	}
	// A skip begins with an abort marker for each open transaction.
	maySkip := b.IsFiller() || isMarker && !m.Commit && c.mirror().SkipDeleted != ""
	failingBack := c.standby != nil && c.standby.failingBack // The source's history no longer describes the log.
	if !maySkip || failingBack || c.target.LatestImage() == nil {
		return
	}
	t := c.target.LatestImage().Topic(tp.Topic)
	if t == nil || metadata.InternalTopic(t.Name) || isScripted(t.Name) {
		return
	}
	at := place{t.Name, tp.Partition}
	l := c.sourceLog(at)
	leading := c.firstRecord[tp] == 0 || b.BaseOffset() < c.firstRecord[tp]
	if (leading || c.mirror().SkipDeleted != "") && b.BaseOffset() < l.HighestStart() {
		c.filled[tp] = max(c.filled[tp], min(b.NextOffset(), l.HighestStart()))
	}
	if b.IsFiller() && !l.Compacted && b.NextOffset() > c.filled[tp] {
		c.fail(property.MirrorSkips, "%s: the copy skips offsets [%d, %d)", at, b.BaseOffset(), b.NextOffset())
	}
}

// checkCopy reads a partition of the target, and compares it with the source's history. It returns nil if the read
// fails. Records from offset limit on are the target's own. If limit is math.MaxInt64, the result omits the abort
// markers that a promotion has appended.
func (a *client) checkCopy(at place, limit int64) *contents {
	got, checker, text := a.readAndCompare(at, limit)
	if checker == property.MirrorTombstones {
		// Between two fetches, the target's own compaction may remove a value and then its tombstone.
		got, checker, text = a.readAndCompare(at, limit)
	}
	if checker != "" {
		a.fail(checker, "%s %s", at, text)
	}
	return got
}

func (a *client) readAndCompare(at place, limit int64) (got *contents, checker property.Name, text string) {
	l, t := a.sourceLog(at), a.target.topic(at.topic)
	if l == nil {
		return nil, "", ""
	}
	got = a.read(a.target, at)
	if got == nil || a.target.topic(at.topic) == nil || a.target.topic(at.topic).ID != t.ID {
		return nil, "", ""
	}
	if got.start > l.HighestStart() && !a.targetHasRetention(at.topic) {
		return got, property.MirrorSkips,
			fmt.Sprintf("starts at offset %d, but the source has deleted only up to %d", got.start, l.HighestStart())
	}
	branches, forced := a.history.branches(l), limit < got.end
	if a.isPromoted() && limit == math.MaxInt64 {
		got = withoutPromotionAborts(got, branches)
		// The operator has accepted that markers are missing, so the promotion ends the source's hanging transactions.
		if a.mirror().SkipCompacted == at.topic && endsWithAbortsOf(got, branches[0]) {
			got = a.copiedPart(got, t.TP(at.partition), int64(len(branches[0])))
			forced = true
		}
	}
	copied := a.copiedPart(got, t.TP(at.partition), limit)
	// Only the records that follow can show a mirror that the source has replaced and deleted a transaction. The copy
	// must then stop instead of being promoted, so the promotion is the deadline for this check.
	mayStop := !a.isPromoted() && l.Forked() && got.stable <= l.HighestStart()
	for i := range branches {
		violated, how := compare(copied, branches[i:], l.Compacted, forced)
		if violated == "" && !forced && !mayStop {
			violated, how = compareStable(copied, branches[i])
		}
		if i == 0 || violated == "" {
			checker, text = violated, how
		}
		if violated == "" {
			break
		}
	}
	if slices.ContainsFunc(copied.records, func(e entry) bool { return e.tombstone || e.marker }) {
		a.source.Count(property.MirrorTombstones)
	}
	if len(copied.records) > 0 {
		a.source.Count(property.MirrorPrefix, property.MirrorSkips)
		a.source.Hit("mirroring/records-compared")
	}
	return got, checker, text
}

// copiedPart returns the part of got, the target's log of tp, that follows its last skip and precedes offset limit.
// gapChecker has checked the markers and the filler of a skip. The copy deletes them once the source reports a log
// start offset beyond them, which may never happen if an unclean election undoes the source's deletion.
func (r *run) copiedPart(got *contents, tp event.TP, limit int64) *contents {
	copied := *got
	copied.end = min(got.end, limit)
	copied.start = max(got.start, min(copied.end, r.filled[tp]))
	copied.records = slices.DeleteFunc(slices.Clone(got.records), func(e entry) bool {
		return e.offset < copied.start || e.offset >= copied.end
	})
	return &copied
}

// targetHasRetention reports whether the target itself may delete records of a topic. It applies retention only to its
// object store.
func (r *run) targetHasRetention(name string) bool {
	h := &r.plan.Header
	t := h.TopicNamed(name)
	return h.Mirror.Tiered && t.Tiered != nil && (!t.RetainsAll() || h.HasLargeSkew())
}

// compare returns the violated checker and a description, unless got is a valid copy of a prefix of the first
// branch, which the earlier ones follow. If forced is set, a promotion has aborted the transactions that are open at
// the end of got.
func compare(got *contents, branches [][]entry, compacted, forced bool) (checker property.Name, text string) {
	history := branches[0]
	if got.end > int64(len(history)) {
		return property.MirrorPrefix, fmt.Sprintf("ends at offset %d, but the source has committed only %d", got.end,
			len(history))
	}
	has := make([]bool, got.end)
	for _, e := range got.records {
		has[e.offset] = true
		if e != history[e.offset] {
			return property.MirrorPrefix, pretty.Sprintf("has %+v, but the source has %+v", e, history[e.offset])
		}
	}
	aborted, superseded := classify(history)
	markRemovable(history, branches[1:], superseded)
	if forced {
		abortOpen(history[:got.end], aborted)
	}
	values := map[string]int64{} // by key: the offset of a value that a consumer of the copy would hold
	open := map[int64]int64{}    // by producer: the offset of a record of the copy that awaits its marker
	for _, e := range history[min(got.start, got.end):got.end] {
		at := e.offset
		value, holds := values[e.key]
		first, inTxn := open[e.producer]
		switch {
		case !has[at] && !compacted:
			return property.MirrorSkips, fmt.Sprintf("lacks offset %d", at)
		case e.marker && !has[at] && inTxn:
			return property.MirrorTombstones, fmt.Sprintf("has a transaction at offset %d, but not its marker at %d",
				first, at)
		case e.marker:
			delete(open, e.producer)
			continue
		case aborted[at]:
		case has[at] && !e.tombstone:
			values[e.key] = at
		case has[at]:
			delete(values, e.key)
		case superseded[at]:
		case !e.tombstone:
			return property.MirrorSkips, fmt.Sprintf("lacks offset %d, the latest value of key %s", at, e.key)
		case holds:
			return property.MirrorTombstones, fmt.Sprintf("has key %s at offset %d, but not its tombstone at %d",
				e.key, value, at)
		}
		if has[at] && e.producer >= 0 {
			open[e.producer] = at
		}
	}
	return "", ""
}

// compareStable is like compare for the last stable offset of got, which is a copy of a prefix of history.
func compareStable(got *contents, history []entry) (checker property.Name, text string) {
	if first := firstOpen(history[:got.end]); got.stable < first {
		return property.MirrorTombstones, fmt.Sprintf(
			"has last stable offset %d, but the source has ended every transaction before offset %d", got.stable, first)
	}
	return "", ""
}

// withoutPromotionAborts returns got without the markers with which a promotion has aborted replaced transactions, if
// it has nothing else. Such a transaction blocks no consumer of an empty log, so it is no reason to stop.
func withoutPromotionAborts(got *contents, branches [][]entry) *contents {
	rest, aborted := *got, map[int64]bool{}
	for i, e := range slices.Backward(got.records) {
		copied := slices.ContainsFunc(branches, func(b []entry) bool { return slices.Contains(b, e) })
		if copied || !e.marker || e.commit || e.offset != rest.end-1 || aborted[e.producer] ||
			!isOpenFromReplaced(e.producer, got.start, e.offset, branches) {
			break
		}
		aborted[e.producer] = true
		rest.end, rest.stable, rest.records = e.offset, min(rest.stable, e.offset), got.records[:i]
	}
	if rest.end > got.start {
		return got
	}
	return &rest
}

// endsWithAbortsOf reports whether got is longer than history by one abort marker for each transaction that is open at
// the end of history, or for some of them.
func endsWithAbortsOf(got *contents, history []entry) bool {
	isOpen, open := make([]bool, len(history)), map[int64]bool{}
	abortOpen(history, isOpen)
	for at, e := range history {
		open[e.producer] = open[e.producer] || isOpen[at]
	}
	end := int64(len(history))
	for _, e := range got.records {
		if e.offset == end && e.marker && !e.commit && open[e.producer] {
			open[e.producer] = false
			end++
		}
	}
	return end == got.end && end > int64(len(history))
}

// isOpenFromReplaced reports whether a branch has replaced a transactional record of the producer below offset start,
// and has no marker of the producer in the offsets [start, end).
func isOpenFromReplaced(producer, start, end int64, branches [][]entry) bool {
	for i, history := range branches {
		if int64(len(history)) < start || slices.ContainsFunc(history[start:], func(e entry) bool {
			return e.offset < end && e.marker && e.producer == producer
		}) {
			continue
		}
		if slices.ContainsFunc(slices.Concat(branches[i+1:]...), func(e entry) bool {
			return e.offset < start && !e.marker && e.producer == producer && e != history[e.offset]
		}) {
			return true
		}
	}
	return false
}

// firstOpen returns the offset of the first record of prefix whose transaction has no marker there, or else its end.
func firstOpen(prefix []entry) int64 {
	open := make([]bool, len(prefix))
	abortOpen(prefix, open)
	if first := slices.Index(open, true); first >= 0 {
		return int64(first)
	}
	return int64(len(prefix))
}

// classify reports for each offset whether its transaction was aborted, and whether its key was written again.
func classify(history []entry) (aborted, superseded []bool) {
	aborted, superseded = make([]bool, len(history)), make([]bool, len(history))
	aborts, written := map[int64]bool{}, map[string]bool{}
	for at, e := range slices.Backward(history) {
		if e.marker {
			aborts[e.producer] = !e.commit
			continue
		}
		aborted[at], superseded[at] = aborts[e.producer], written[e.key]
		written[e.key] = written[e.key] || !aborted[at]
	}
	return aborted, superseded
}

// markRemovable marks the records of history that were aborted or superseded on an earlier branch. The replica that
// began the branch of history may have copied them in compacted form.
func markRemovable(history []entry, earlier [][]entry, removable []bool) {
	for _, branch := range earlier {
		aborted, superseded := classify(branch)
		for at := 0; at < min(len(history), len(branch)) && history[at] == branch[at]; at++ {
			removable[at] = removable[at] || aborted[at] || superseded[at]
		}
	}
}

// abortOpen marks the records of the transactions that have no marker in prefix.
func abortOpen(prefix []entry, aborted []bool) {
	ended := map[int64]bool{-1: true}
	for at, e := range slices.Backward(prefix) {
		ended[e.producer] = ended[e.producer] || e.marker
		if !ended[e.producer] {
			aborted[at] = true
		}
	}
}

// highWatermark returns the highest one of a partition's running replicas, or 0 if there is none.
func (c *site) highWatermark(at place) (end int64) {
	t := c.topic(at.topic)
	for node := 0; t != nil && node < c.brokers; node++ {
		if held, ok := c.Replica(event.NodeID(node), event.TP{Topic: t.ID, Partition: at.partition}); ok {
			end = max(end, held.Replica.HighWatermark())
		}
	}
	return end
}

// checkOffsets compares the target's offsets of the source's group with the ends of the copies (mirror-offsets).
func (a *client) checkOffsets() {
	offsets := a.offsets(a.target, sourceGroup)
	for _, at := range a.places(a.target) {
		o, found := offsets[at]
		if !found {
			continue
		}
		a.source.Count(property.MirrorOffsets)
		if hasForeignMetadata(o) {
			a.fail(property.MirrorOffsets, "%s: the group's offset %d has the metadata of offset %s", at, o.Offset,
				o.Metadata)
		}
		latest := ask[*event.ListOffsetsReply](a, a.target, a.target.leader(at.topic, at.partition), &event.ListOffsets{
			Partitions: []event.ListOffsetsPartition{
				{Name: at.topic, Partition: at.partition, CurrentEpoch: -1, Timestamp: event.TimestampLatest},
			},
		})
		end := a.target.highWatermark(at) // a deposed leader's response may be lower
		if latest != nil && latest.Partitions[0].Code == event.CodeNone &&
			o.Offset > max(end, latest.Partitions[0].Offset) {
			a.fail(property.MirrorOffsets, "%s: the group's offset is %d, but the copy ends at %d", at, o.Offset,
				max(end, latest.Partitions[0].Offset))
		}
	}
}
