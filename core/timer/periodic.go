package timer

import "github.com/highwater-log/highwater/core/event"

// UntilAligned returns the time from wallMs, in Unix milliseconds, to the next instant of a schedule with the given
// period. The schedule depends only on the wall clock and on phase, so restarts do not postpone work that follows it.
// The result is positive and at most period, which must be at least a millisecond.
func UntilAligned(wallMs int64, period event.Time, phase uint32) event.Time {
	elapsedMs := (uint64(wallMs) + uint64(phase)) % uint64(period/event.Millisecond)
	return period - event.Time(elapsedMs)*event.Millisecond
}
