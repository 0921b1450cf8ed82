package node

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// clock provides monotonic time since startup, and wall-clock time.
type clock struct{ start time.Time }

func newClock() clock { return clock{start: time.Now()} }

// read returns the monotonic time, and the wall-clock time in Unix milliseconds.
func (c clock) read() (event.Time, int64) {
	now := time.Now()
	return event.Time(now.Sub(c.start)), now.UnixMilli()
}

// ClockBehindMs returns how far the host's clock may be behind, as of worker 0's last turn; see event.Event.Date.
func (s *Server) ClockBehindMs() int64 { return s.loops[0].behindMs.Load() }

// sleep waits for d. It returns false if done is closed first.
func sleep(done <-chan struct{}, d time.Duration) bool {
	select {
	case <-done:
		return false
	case <-time.After(d):
		return true
	}
}
