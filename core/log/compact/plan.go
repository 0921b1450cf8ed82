package compact

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
)

// Range is the work of one pass.
type Range struct {
	Dirty, End int64 // the keys of the offsets [Dirty, End) displace earlier records
	Purge      int64 // tombstones and markers below this offset have expired
	Purged     int64 // the purged offset of the log before the pass
}

// Plan returns the range to compact in l, and whether a pass is due. committed is the end of the records that are
// both stable and flushed, and wall the time in milliseconds. Tombstones expire only if mayPurge is set.
func Plan(l *log.Log, policy event.CompactionPolicy, committed, wall int64, mayPurge bool) (r Range, due bool) {
	c, segments := l.Compaction(), l.Segments()
	if c.Rewritten > committed {
		return r, false // still copying a compacted log
	}
	// The log may start inside a batch. A new follower copies that batch whole, along with the clean offset, so the
	// keys of its deleted records count too. Otherwise a value among them could outlive its tombstone.
	r.Dirty = max(c.Clean, segments[l.Find(l.Start())].Base)
	if mutant.Enabled(mutant.CompactSkipsDeleted) {
		r.Dirty = max(c.Clean, l.Start())
	}
	var dirty, total int64
	for i := range segments[:len(segments)-1] {
		s := &segments[i]
		isDirty := s.End > r.Dirty
		if s.End > committed || isDirty && policy.MinLagMs > 0 && s.MaxTimestamp > wall-policy.MinLagMs {
			break
		}
		r.End, total = s.End, total+s.Size
		if isDirty {
			dirty += s.Size
			// A dirty part that starts inside a segment is left from a pass that filled its key map.
			due = due || isOverdue(s, policy, wall) || c.Clean > s.Base
		}
	}
	if mutant.Enabled(mutant.CompactPurgesEarly) {
		policy.DeleteRetentionMs = 0
	}
	if mayPurge && 0 < c.Tombstones && c.Tombstones <= r.End && wall-c.TombstonesSince >= policy.DeleteRetentionMs {
		r.Purge, r.Purged, due = c.Tombstones, c.Purged, true
	}
	due = due || dirty > 0 && dirty*1000 >= total*policy.MinDirtyPermille
	if mutant.Enabled(mutant.CompactSkipsDirty) {
		r.Dirty = segments[l.Find(r.Dirty)].End
	}
	return r, due && r.End > l.Start()
}

// NeedsRoll reports whether max.compaction.lag.ms requires sealing the active segment at the wall time in
// milliseconds.
func NeedsRoll(l *log.Log, policy event.CompactionPolicy, wall int64) bool {
	return l.Active().Size > 0 && l.Compaction().Rewritten <= l.End() && isOverdue(l.Active(), policy, wall)
}

func isOverdue(s *log.Segment, policy event.CompactionPolicy, wall int64) bool {
	return wall-max(s.First, 0) > policy.MaxLagMs
}

// GroupEnd returns the end offset of the segments to merge into one. They begin with the one that contains from, and
// all start below end.
func GroupEnd(l *log.Log, limits *event.TopicLimits, from, end int64) int64 {
	segments := l.Segments()[l.Find(from):]
	first := &segments[0]
	// Retention deletes whole segments, so merging new records into old segments would keep the old ones forever.
	expires := limits.Deleted && limits.RetentionMs >= 0
	span := min(limits.SegmentMs, limits.RetentionMs)
	n, size := 1, first.Size
	for ; segments[n].Base < end; n++ {
		size += segments[n].Size
		if size > limits.SegmentBytes ||
			expires && segments[n].MaxTimestamp-first.First > span {
			break
		}
	}
	return segments[n-1].End
}
