package ledger

import "time"

// ackGap tracks the longest time between a client's acknowledgements.
type ackGap struct {
	since   time.Time // start of the current gap
	longest time.Duration
}

// end closes the current gap and starts the next.
func (s *ackGap) end(now time.Time) {
	s.longest = max(s.longest, now.Sub(s.since))
	s.since = now
}

// TakeLongestGap returns the longest time that any client went without an acknowledgement since the previous call, or
// since New.
func (l *Ledger) TakeLongestGap() time.Duration {
	longest, now := time.Duration(0), time.Now()
	for _, c := range l.clients {
		c.mu.Lock()
		c.gap.end(now)
		longest = max(longest, c.gap.longest)
		c.gap.longest = 0
		c.mu.Unlock()
	}
	return longest
}
