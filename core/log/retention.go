package log

import "github.com/highwater-log/highwater/core/event"

// Retention holds a topic's retention limits. A negative value means unlimited.
type Retention struct {
	Bytes int64 // delete a segment if at least this many bytes remain
	Ms    int64 // delete a segment this many milliseconds after its largest timestamp
}

// MaxExpiredSegments limits the segments, and so the file deletions, per RetentionStart call.
const MaxExpiredSegments = 32

// RetentionStart returns the log start offset that r requires, at most bound (the high watermark). Whole segments
// expire oldest first, including the active one. more reports that the per-call limit was reached.
//
// wall is the Unix time in milliseconds. A segment ages from its largest timestamp. If that is missing or in the
// future, it ages from when RetentionStart first saw it at its current size, so that bad timestamps cannot keep it
// forever. That age follows the monotonic time now, because one wrong reading of the wall clock would falsify it.
func (l *Log) RetentionStart(r Retention, bound, wall int64, now event.Time) (start int64, more bool) {
	return l.expire(r, bound, wall, now, MaxExpiredSegments)
}

// FirstRetained is RetentionStart without a limit on the number of segments, for callers that delete nothing.
func (l *Log) FirstRetained(r Retention, bound, wall int64, now event.Time) int64 {
	start, _ := l.expire(r, bound, wall, now, len(l.segments))
	return start
}

func (l *Log) expire(r Retention, bound, wall int64, now event.Time, limit int) (start int64, more bool) {
	excess := int64(-1) // bytes over the size limit
	if r.Bytes >= 0 {
		excess = -r.Bytes
		for i := range l.segments {
			excess += l.segments[i].Size
		}
	}
	if r.Ms >= 0 {
		for i := range l.segments {
			l.segments[i].observe(wall, now)
		}
	}
	start = l.start
	for i := range l.segments {
		g := &l.segments[i]
		if g.Size == 0 || g.End > bound || g.Size > excess && (r.Ms < 0 || !g.expired(r.Ms, wall)) {
			break
		}
		excess -= g.Size
		start = max(start, g.End)
		if i+1 == limit {
			return start, true
		}
	}
	return start, false
}

// hasUsableTimestamp reports whether the segment can age from its largest timestamp.
func (s *Segment) hasUsableTimestamp(wall int64) bool {
	return s.MaxTimestamp >= 0 && s.MaxTimestamp <= wall
}

// observe updates the idle time of a segment that needs it.
func (s *Segment) observe(wall int64, now event.Time) {
	if s.Size == 0 || s.hasUsableTimestamp(wall) {
		return
	}
	nowMs := int64(now / event.Millisecond)
	if s.idle.end != s.End {
		s.idle = idleTime{end: s.End}
	}
	if s.idle.observed {
		s.idle.ms += nowMs - s.idle.observedMs
	}
	s.idle.observed = true
	s.idle.observedMs = nowMs
}

// idleTime is for how long retention has seen a segment end at the same offset. It accumulates across restarts.
type idleTime struct {
	end        int64
	ms         int64
	observed   bool  // by this process
	observedMs int64 // the monotonic time of the last observation
}

// expired reports whether the segment, which must have been observed at wall, is older than ms.
func (s *Segment) expired(ms, wall int64) bool {
	if s.hasUsableTimestamp(wall) {
		return wall-s.MaxTimestamp > ms
	}
	return s.idle.ms > ms
}
