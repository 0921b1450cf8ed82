package timer

import "github.com/highwater-log/highwater/core/event"

// The limits of a SetBack.
const (
	// maxClockCorrectionMs is the largest step of the wall clock that is trusted at once.
	maxClockCorrectionMs = 60_000
	// clockProbation is how long a larger step must last to be trusted. It leaves time to react to an alert.
	clockProbation = 3600 * event.Second
)

// SetBack measures how far the wall clock has recently been set back, by comparing it with the monotonic clock. Data
// that got its timestamp from such a clock would expire as soon as the clock is right again (ADR 0156). The zero value
// is ready to use, and trusts the first reading.
type SetBack struct {
	started   bool
	trustedMs int64      // the wall clock minus the monotonic clock
	stepped   bool       // The last reading was far from that difference.
	steppedAt event.Time // of the first such reading
}

// Observe takes a reading of both clocks, and returns by how many milliseconds the wall clock is behind the time that
// it would show without its untrusted steps. The result is never negative.
func (s *SetBack) Observe(now event.Time, wallMs int64) (behindMs int64) {
	differenceMs := wallMs - int64(now/event.Millisecond)
	stepMs := differenceMs - s.trustedMs
	if !s.started || max(stepMs, -stepMs) <= maxClockCorrectionMs || s.stepped && now-s.steppedAt >= clockProbation {
		*s = SetBack{started: true, trustedMs: differenceMs}
		return 0
	}
	if !s.stepped {
		s.stepped = true
		s.steppedAt = now
	}
	return max(-stepMs, 0)
}
