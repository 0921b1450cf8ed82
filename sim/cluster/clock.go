package cluster

import (
	"github.com/highwater-log/highwater/core/event"
)

// clock holds a node's two clocks, relative to simulated time. The wall clock can be skewed, jump or freeze. The
// monotonic clock can run fast or slow for a while but never goes backwards.
type clock struct {
	skewMs   int64 // wall clock error
	frozen   int64 // wall clock reading until thawAt
	frozenAt event.Time
	thawAt   event.Time // 0 unless frozen

	local event.Time // monotonic reading at simulated time since
	since event.Time
	ppm   int64      // drift in parts per million; positive is fast
	until event.Time // simulated time at which the drift ends; 0 if there is none
}

const million = 1_000_000

// start sets the monotonic clock of a new process to local.
func (c *clock) start(now, local event.Time) { c.local, c.since, c.ppm, c.until = local, now, 0, 0 }

// mono returns the monotonic reading at simulated time now.
func (c *clock) mono(now event.Time) event.Time {
	if c.until != 0 && now >= c.until {
		c.local, c.since, c.ppm, c.until = c.at(c.until), c.until, 0, 0
	}
	return c.at(now)
}

func (c *clock) at(now event.Time) event.Time {
	d := now - c.since
	if c.ppm == 0 {
		return c.local + d
	}
	return c.local + d + d/million*event.Time(c.ppm) + d%million*event.Time(c.ppm)/million
}

// simulatedTime returns the simulated time at which the monotonic clock reaches local, rounded up.
func (c *clock) simulatedTime(local event.Time) event.Time {
	d := local - c.local
	if c.until == 0 {
		return c.since + d
	}
	if end := c.at(c.until); local >= end || c.ppm == -million {
		return c.until + max(0, local-end)
	}
	rate := event.Time(million + c.ppm)
	return c.since + d/rate*million + (d%rate*million+rate-1)/rate
}

// drift changes the rate of the monotonic clock by ppm for duration d.
func (c *clock) drift(now event.Time, ppm int64, d event.Time) {
	c.local, c.since = c.mono(now), now
	c.ppm, c.until = max(ppm, -million), now+d
}

// wall returns the wall clock reading in milliseconds, given the true time.
func (c *clock) wall(now event.Time, trueMs int64) int64 {
	switch {
	case c.thawAt == 0:
	case now < c.thawAt:
		return c.frozen
	default:
		c.skewMs -= int64((c.thawAt - c.frozenAt) / event.Millisecond)
		c.thawAt = 0
	}
	return trueMs + c.skewMs
}

// freeze stops the wall clock for duration d. It then resumes from the frozen reading.
func (c *clock) freeze(now event.Time, trueMs int64, d event.Time) {
	c.frozen = c.wall(now, trueMs)
	if c.thawAt == 0 {
		c.frozenAt = now
	}
	c.thawAt = max(c.thawAt, now+d)
}
