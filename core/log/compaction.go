package log

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// Compaction is the compaction state of a log.
type Compaction struct {
	event.Compaction
	// The tombstones below offset Tombstones have been the only records of their keys since the wall time
	// TombstonesSince, in milliseconds. Both are 0 if no tombstone is waiting to expire.
	Tombstones, TombstonesSince int64
}

// Compaction returns the compaction state, which is zero for a log that was never compacted.
func (l *Log) Compaction() Compaction { return l.compaction }

// Replace substitutes s for the sealed segments that it overlaps, sets the compaction state and increments the
// generation. s may omit batches below the log start offset.
func (l *Log) Replace(s Segment, c Compaction) {
	first, last := l.Find(s.Base), l.Find(s.End-1)
	if base := l.segments[first].Base; last == len(l.segments)-1 || l.segments[last].End != s.End || s.Base < base ||
		s.Base > max(base, l.start) {
		invariant.Violated("L-7: segment [%d, %d) does not replace whole sealed segments", s.Base, s.End)
	}
	// Retention ages a segment by the records that were appended to it, whether or not they remain.
	s.First = l.segments[first].First
	for i := first; i <= last; i++ {
		s.MaxTimestamp = max(s.MaxTimestamp, l.segments[i].MaxTimestamp)
	}
	l.segments = slices.Concat(l.segments[:first], []Segment{s}, l.segments[last+1:])
	l.compaction = c
	l.generation++
}

// MissesTombstones reports whether continuing this log from a log in state source could bring a deleted key back:
// the source has removed tombstones that this log has not received, and this log may hold the values they deleted.
func (l *Log) MissesTombstones(source event.Compaction) bool {
	return l.start < l.end && source.Purged > max(l.end, l.compaction.Clean)
}

// MayMissMarkers reports whether a log in state source may have removed the marker of a transaction that is open in
// this log. sameSource is set if the last batches came from the same replica in the same leader epoch.
func (l *Log) MayMissMarkers(source event.Compaction, sameSource bool) bool {
	return source.Purged > l.end && (!sameSource || source.Purged != l.compaction.Purged)
}

// Inherited returns the state that the log has if its next batches come from a log in state source. A leader's own
// appends have the zero source. Only bounds above the log end offset are affected.
func (l *Log) Inherited(source event.Compaction) event.Compaction {
	bound := func(own, other int64) int64 {
		if other > l.end {
			return other
		}
		return min(own, l.end)
	}
	own := l.compaction
	if l.start < l.end { // a log is only as clean as the least clean of its sources
		source.Clean = min(source.Clean, own.Clean)
	}
	return event.Compaction{
		Purged: bound(own.Purged, source.Purged), Clean: bound(own.Clean, source.Clean),
		Rewritten: bound(own.Rewritten, source.Rewritten),
	}
}

// Inherit sets the state to Inherited(source).
func (l *Log) Inherit(source event.Compaction) { l.compaction.Compaction = l.Inherited(source) }

// appendCompaction encodes the compaction state and the segments' revisions.
func (l *Log) appendCompaction(dst []byte) []byte {
	c := &l.compaction
	dst = appendInts(dst, c.Purged, c.Clean, c.Rewritten, c.Tombstones, c.TombstonesSince)
	for i := range l.segments {
		dst = appendInts(dst, int64(l.segments[i].Revision))
	}
	return dst
}

func (l *Log) decodeCompaction(d *decoder) {
	c := &l.compaction
	c.Purged, c.Clean, c.Rewritten = d.int64(), d.int64(), d.int64()
	c.Tombstones, c.TombstonesSince = d.int64(), d.int64()
	if mutant.Enabled(mutant.CompactForgetsPurged) {
		c.Purged = 0
	}
	for i := range l.segments {
		l.segments[i].Revision = uint32(d.uint64())
	}
}
