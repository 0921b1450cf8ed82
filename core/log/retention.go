package log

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
// wall is the current time in milliseconds. A segment ages from its largest timestamp. If that is missing or in the
// future, it ages from when RetentionStart first saw it at its current size, so that bad timestamps cannot keep it
// forever.
func (l *Log) RetentionStart(r Retention, bound, wall int64) (start int64, more bool) {
	return l.expire(r, bound, wall, MaxExpiredSegments)
}

// FirstRetained is RetentionStart without a limit on the number of segments, for callers that delete nothing.
func (l *Log) FirstRetained(r Retention, bound, wall int64) int64 {
	start, _ := l.expire(r, bound, wall, len(l.segments))
	return start
}

func (l *Log) expire(r Retention, bound, wall int64, limit int) (start int64, more bool) {
	excess := int64(-1) // bytes over the size limit
	if r.Bytes >= 0 {
		excess = -r.Bytes
		for i := range l.segments {
			excess += l.segments[i].Size
		}
	}
	if r.Ms >= 0 {
		for i := range l.segments {
			l.segments[i].observe(wall)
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

// observe sets Idle if the segment needs it and has changed since it was last set.
func (s *Segment) observe(wall int64) {
	if s.Size > 0 && !s.hasUsableTimestamp(wall) && (s.idleAt != s.End || s.Idle > wall) {
		s.Idle, s.idleAt = wall, s.End
	}
}

// expired reports whether the segment, which must have been observed at wall, is older than ms.
func (s *Segment) expired(ms, wall int64) bool {
	if s.hasUsableTimestamp(wall) {
		return wall-s.MaxTimestamp > ms
	}
	return wall-s.Idle > ms
}
