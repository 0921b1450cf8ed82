package ledger

import "time"

// silence is how long a client was not told anything.
type silence struct {
	since   time.Time // the last acknowledgement, or the beginning
	longest time.Duration
}

// end ends one silence, and begins the next.
func (s *silence) end(now time.Time) {
	s.longest = max(s.longest, now.Sub(s.since))
	s.since = now
}

// Silence is the longest time that any client was without an acknowledgement since this was last asked, or since they were made.
func (l *Ledger) Silence() time.Duration {
	longest, now := time.Duration(0), time.Now()
	for _, c := range l.clients {
		c.mu.Lock()
		c.silence.end(now)
		longest = max(longest, c.silence.longest)
		c.silence.longest = 0
		c.mu.Unlock()
	}
	return longest
}
