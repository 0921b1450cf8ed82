package log

import (
	"math"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Log holds the offsets, segments and leader epochs of one partition.
//
// Stable API: only Start, End, Flushed, Append, Flush, BeginSync, EndSync, Truncate, Locate, NeedsRoll, Roll,
// AdvanceStart, Assign, LastEpoch and EndOffsetFor. The rest may change in any release.
type Log struct {
	settings   Settings
	start      int64
	flushed    int64
	end        int64
	generation int64
	segments   []Segment
	epochs     []EpochEntry
	compaction Compaction
	rollDebt   rollDebt
}

// New returns an empty log that starts at offset base. It panics if base or a setting is negative.
func New(settings Settings, base int64) *Log {
	if min(settings.SegmentBytes, settings.SegmentMs, settings.IndexInterval, settings.EarlyRolls, base) < 0 {
		invariant.Violated("L-9: log.New: the Settings are %+v and the base is %d: use 0 instead of a negative value",
			settings, base)
	}
	return &Log{
		settings: settings, start: base, flushed: base, end: base,
		segments: []Segment{emptySegment(base)},
	}
}

func emptySegment(base int64) Segment {
	return Segment{
		Base: base, End: base, MaxTimestamp: -1, First: -1, Sum: record.InitialChecksum,
		Index: Index{Sum: record.InitialChecksum},
	}
}

// Clone returns a copy with its own segment and epoch lists. Existing index entries are shared.
func (l *Log) Clone() *Log {
	c := *l
	c.segments, c.epochs = slices.Clone(l.segments), slices.Clone(l.epochs)
	return &c
}

// Start returns the log start offset.
func (l *Log) Start() int64 { return l.start }

// Flushed returns the flushed end: all offsets below it survive power loss.
func (l *Log) Flushed() int64 { return l.flushed }

// End returns the log end offset, which the next record will get.
func (l *Log) End() int64 { return l.end }

// Generation returns the number of truncations and replacements. Positions from an earlier generation are invalid.
func (l *Log) Generation() int64 { return l.generation }

// SetSegments sets the size in bytes and age in milliseconds at which later appends roll a segment.
func (l *Log) SetSegments(size, age int64) { l.settings.SegmentBytes, l.settings.SegmentMs = size, age }

// Segments returns the segments in offset order, the active one last. The caller must not modify them.
func (l *Log) Segments() []Segment { return l.segments }

// Active returns the segment that receives appends.
func (l *Log) Active() *Segment { return &l.segments[len(l.segments)-1] }

// NeedsRoll reports whether a batch with the given size in bytes and largest timestamp (-1 for none) exceeds the limits
// of the active segment. An oversized batch gets a segment to itself. Age is measured by record timestamps, so that
// replicas roll at the same offsets unless ClaimRoll defers a roll.
func (l *Log) NeedsRoll(size, maxTimestamp int64) bool {
	a := l.Active()
	if a.Size == 0 {
		return false
	}
	old := l.settings.SegmentMs > 0 && a.First >= 0 && maxTimestamp-a.First > l.settings.SegmentMs
	return old || l.settings.SegmentBytes > 0 && a.Size+size > l.settings.SegmentBytes
}

// Roll seals the active segment and starts a new one at the log end offset.
func (l *Log) Roll() {
	if a := l.Active(); a.Base == l.end {
		invariant.Violated("L-6: rolling empty segment %d", a.Base)
	}
	l.segments = append(l.segments, emptySegment(l.end))
}

// SkipTo starts a new segment at base, which must be above the log end offset, leaving a gap. Recovery uses it to
// keep the records that follow a damaged range.
func (l *Log) SkipTo(base int64) {
	if base <= l.end {
		invariant.Violated("L-6: skipping to offset %d, which is not above log end offset %d", base, l.end)
	}
	// Size cannot tell whether the segment is empty, because it is only a lower bound until Resolve is called.
	if l.Active().Base == l.end {
		l.segments = l.segments[:len(l.segments)-1]
	}
	l.segments = append(l.segments, emptySegment(base))
	l.end = base
}

// Append records b at the end of the active segment. It reads only the batch header.
func (l *Log) Append(b record.Batch) {
	base, next, size, maxTimestamp := b.BaseOffset(), b.NextOffset(), int64(b.Size()), b.MaxTimestamp()
	if base != l.end || next <= base || size <= 0 {
		invariant.Violated("L-2: invalid append of [%d, %d), %d bytes, at log end offset %d", base, next, size, l.end)
	}
	l.Assign(b.LeaderEpoch(), base)
	a := l.Active()
	a.Index.add(base, a.Size, a.MaxTimestamp, a.Sum, l.settings.IndexInterval)
	a.Sum = b.RunningChecksum(a.Sum)
	if a.Size == 0 || a.First < 0 && a.Base < l.compaction.Rewritten { // a copied filler has no timestamp
		a.First = maxTimestamp
	}
	a.Size += size
	a.End = next
	a.MaxTimestamp = max(a.MaxTimestamp, maxTimestamp)
	l.end = next
}

// Flush records that all offsets below to are durable. It cannot tell which records a sync has covered, so use
// BeginSync and EndSync for a sync during which the log may change.
func (l *Log) Flush(to int64) {
	const remedy = "use BeginSync and EndSync for a sync that completes later"
	if to < l.flushed {
		invariant.Violated("L-4: flushed end moving back from %d to %d: %s", l.flushed, to, remedy)
	}
	if to > l.end {
		invariant.Violated("L-1: flushed end %d above log end %d: %s", to, l.end, remedy)
	}
	l.flushed = to
}

// Sync identifies the records that a sync in progress covers.
type Sync struct {
	log             *Log
	end, generation int64
}

// BeginSync returns a Sync of all records so far. Call it after they are written, and before the sync starts.
func (l *Log) BeginSync() Sync { return Sync{l, l.end, l.generation} }

// EndSync records that a sync has completed. Syncs may complete in any order. It refuses one that began before a
// truncation, because other records may now have its offsets, and returns false. The caller must then sync again.
func (l *Log) EndSync(s Sync) bool {
	if s.log != l {
		invariant.Violated("L-10: EndSync of a Sync that this log has not begun: pass the result of its BeginSync")
	}
	if s.generation != l.generation {
		return false
	}
	l.Flush(max(s.end, l.flushed))
	return true
}

// Find returns the index of the last segment whose base offset is at most offset, or 0 if there is none.
func (l *Log) Find(offset int64) int {
	if last := len(l.segments) - 1; l.segments[last].Base <= offset { // most reads are near the end
		return last
	}
	n := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].Base > offset })
	return max(n-1, 0)
}

// Locate returns the index of the segment containing offset, and the byte position of a batch at or before that
// offset. With an IndexInterval of 1, that is the batch that contains the offset. For End, it is at most the last
// batch, and not the end of the file.
func (l *Log) Locate(offset int64) (segment int, pos int64) {
	segment = l.Find(offset)
	return segment, l.segments[segment].Index.floor(offset)
}

// LocateTime returns the byte position of a batch in the given segment before which all timestamps are below ts.
func (l *Log) LocateTime(segment int, ts int64) (pos int64) {
	return l.segments[segment].Index.floorTime(ts)
}

// Truncate removes the records and leader epochs at or after offset to, increments the generation, and returns the
// base offsets of the removed segments.
//
// The segment containing to is kept, even if empty. size is its remaining length in bytes, and sum the running
// checksum of that part, or 0 if unknown. If to lies in a gap before the first segment, a new empty segment replaces
// all others.
func (l *Log) Truncate(to, size int64, sum uint64) (removed []int64) {
	if to < l.start {
		invariant.Violated("L-5: truncation to %d below log start %d", to, l.start)
	}
	l.generation++
	epochsEnd := to
	if mutant.Enabled(mutant.EpochsSurviveTruncation) {
		epochsEnd = math.MaxInt64
	}
	l.truncateEpochs(epochsEnd)
	if to >= l.end {
		return nil
	}
	if to < l.segments[0].Base {
		l.segments = slices.Insert(l.segments, 0, emptySegment(to))
	}
	n := l.Find(to)
	for _, s := range l.segments[n+1:] {
		removed = append(removed, s.Base)
	}
	l.segments = slices.Clip(l.segments[:n+1])
	s := &l.segments[n]
	s.End, s.Size, s.Sum = min(to, s.End), size, sum
	s.Index.truncate(size, sum)
	if s.idle.end > s.End { // Other records may end at that offset later, and must not inherit the age.
		s.idle = idleTime{}
	}
	if s.End == s.Base {
		s.MaxTimestamp, s.First, s.Sum = -1, -1, record.InitialChecksum
	}
	l.end = s.End // less than to if to lies in a gap
	l.flushed = min(l.flushed, l.end)
	return removed
}

// Resolve sets the exact size, largest timestamp and index of segment base, after a truncation that knew only a lower
// bound for the size.
func (l *Log) Resolve(base, size, maxTimestamp int64, x Index) {
	if n := l.Find(base); l.segments[n].Base == base {
		s := &l.segments[n]
		s.Size, s.Sum, s.MaxTimestamp, s.Index = size, x.Sum, maxTimestamp, x
	}
}

// CompleteIndex supplies the missing index prefix of segment base. x and x.Sum must cover everything below the
// segment's Index.From. A segment from a format without running checksums adopts x.Sum.
func (l *Log) CompleteIndex(base int64, x Index) {
	n := l.Find(base)
	s := &l.segments[n]
	if s.Base != base || s.Index.From == 0 {
		return
	}
	if s.Sum == 0 && s.Index.From == s.Size {
		s.Sum = x.Sum
	}
	s.merge(x, l.settings.IndexInterval)
	s.Index.From, s.Index.Sum = 0, record.InitialChecksum
}

// AddIndexPrefix is like CompleteIndex when only the first part of the missing entries is available.
func (l *Log) AddIndexPrefix(base int64, x Index) {
	if s := &l.segments[l.Find(base)]; s.Base == base && s.Index.From > 0 {
		s.merge(x, l.settings.IndexInterval)
	}
}

// merge replaces the entries below Index.From with those of x. It drops an entry at From that turns out to be too near
// the previous one, because the size of an index file is bounded by the interval.
func (s *Segment) merge(x Index, interval int64) {
	x.truncate(s.Index.From, 0)
	next := interval
	if n := len(x.Entries); n > 0 {
		next += x.Entries[n-1].Pos
	}
	known := s.Index.Entries
	first := sort.Search(len(known), func(i int) bool { return known[i].Pos >= max(s.Index.From, next) })
	s.Index.window = 0
	s.Index.Entries = append(x.Entries, known[first:]...)
}

// Rewritten returns the Rewritten offset of Compaction, without copying the rest.
func (l *Log) Rewritten() int64 { return l.compaction.Rewritten }
