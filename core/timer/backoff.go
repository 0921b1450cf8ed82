package timer

import "github.com/highwater-log/highwater/core/event"

// Backoff computes the delays between the attempts of an operation that keeps failing. The first delay is Min, and each
// later one is twice the one before, up to Max. There is no jitter, so the delays are deterministic.
//
// The owner sets Min and Max, with 0 < Min <= Max, and schedules each retry itself.
type Backoff struct {
	Min, Max event.Time

	last event.Time // what Next last returned, or 0 if nothing has failed since the last Reset
}

// Next counts a failure, and returns how long to wait before the next attempt.
func (b *Backoff) Next() event.Time {
	b.last = b.Peek()
	return b.last
}

// Peek returns the delay that Next would return, without counting a failure.
func (b *Backoff) Peek() event.Time {
	if b.last > b.Max/2 { // doubling would exceed Max, and could overflow
		return b.Max
	}
	return max(2*b.last, b.Min)
}

// Reset counts a success, so that the next delay is Min.
func (b *Backoff) Reset() { b.last = 0 }
