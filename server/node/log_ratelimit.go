package node

import (
	"log/slog"
	"sync"
	"time"
)

// warnInterval is the minimum time between two warnings of the same kind.
const warnInterval = time.Second

// rateLimitedLog logs warnings that clients can trigger, so that clients cannot flood the log.
type rateLimitedLog struct {
	log *slog.Logger

	mu    sync.Mutex
	kinds map[string]*warnState
}

// warnState tracks when one kind of warning was last logged.
type warnState struct {
	at         time.Time
	suppressed int // warnings dropped since then
}

func newRateLimitedLog(log *slog.Logger) *rateLimitedLog {
	return &rateLimitedLog{log: log, kinds: make(map[string]*warnState)}
}

// warn logs a warning unless one of the same kind was logged within warnInterval. The next line counts the suppressed
// warnings. kind must not come from client input, because kinds are never evicted.
func (c *rateLimitedLog) warn(kind, text string, args ...any) {
	c.mu.Lock()
	t := c.kinds[kind]
	if t == nil {
		t = &warnState{}
		c.kinds[kind] = t
	}
	if now := time.Now(); now.Sub(t.at) >= warnInterval {
		t.at = now
	} else {
		t.suppressed++
		c.mu.Unlock()
		return
	}
	suppressed := t.suppressed
	t.suppressed = 0
	c.mu.Unlock()
	if suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	c.log.Warn(text, args...)
}
