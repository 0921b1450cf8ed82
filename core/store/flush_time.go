package store

import "github.com/highwater-log/highwater/core/event"

// flushTimes sums up how long appends have waited for their flush.
type flushTimes struct {
	total event.Time
	count int64
}

func (f *flushTimes) add(waited event.Time) {
	f.total += waited
	f.count++
}

// TakeFlushTime returns the mean time from an append to its flush since the previous call, or 0 if none was flushed.
func (s *Store) TakeFlushTime() event.Time {
	f := s.writer.flushTimes
	s.writer.flushTimes = flushTimes{}
	return f.total / event.Time(max(f.count, 1))
}
