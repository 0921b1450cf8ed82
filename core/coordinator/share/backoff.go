package share

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// longestDelayMs is above any configured backoff. It keeps a stored time from overflowing.
const longestDelayMs = 1 << 31

// clocks is one moment on both clocks. A leader measures delays on the monotonic one, and passes them to its successor
// on the wall clock.
type clocks struct {
	now  event.Time
	wall int64 // Unix milliseconds
}

func (m *Manager) clocks() clocks { return clocks{now: m.now, wall: m.wall} }

// toWall returns the first Unix millisecond that is certain not to start before t. The wall clock is rounded down.
func (c clocks) toWall(t event.Time) int64 { return c.wall + int64((t-c.now)/event.Millisecond) + 2 }

// fromWall converts a Unix millisecond to the monotonic clock. A time in the past becomes the present.
func (c clocks) fromWall(ms int64) event.Time {
	left := min(max(ms, c.wall), c.wall+longestDelayMs) - c.wall
	return c.now + event.Time(left)*event.Millisecond
}

// backoff returns how long a record waits after its delivery with the given number, counted from 1, has failed.
func (c *groupConfig) backoff(deliveries int8) event.Time {
	ms := int64(c.backoffMs)
	if c.maxBackoffMs > 0 {
		doublings := min(deliveries-1, 31)
		if mutant.Enabled(mutant.ShareBackoffFixed) {
			doublings = 0
		}
		ms = min(ms<<doublings, int64(c.maxBackoffMs))
	}
	return event.Time(ms) * event.Millisecond
}

// endDelays makes the offsets available whose backoff has ended, and returns when the next one ends. That needs no
// snapshot, because the stored time has passed too.
func (p *partition) endDelays() event.Time {
	next, now := event.Never, p.manager.now
	for first, s := range p.window.all() {
		if s.state != delayed {
			continue
		}
		if limit := p.group.config.backoff(s.deliveries); s.until > now+limit {
			invariant.Violated("SG-11: offset %d of %s is delayed for another %d ns, but its backoff is %d ns",
				first, p.tp, s.until-now, limit)
		}
		if s.until > now {
			next = min(next, s.until)
			continue
		}

		p.manager.out.Hit("share/backoff-ended")
		p.window.set(first, s.end, status{state: available, deliveries: s.deliveries})
		p.wakeAll()
	}
	return next
}

// limitDelays shortens the delays that exceed the group's backoff, because that has been lowered or because the clock
// of the previous leader was ahead.
func (p *partition) limitDelays() {
	latest := func(s status) event.Time { return p.manager.now + p.group.config.backoff(s.deliveries) }
	tooLong := func(s status) bool { return s.state == delayed && s.until > latest(s) }
	changed := p.window.replace(tooLong, func(s status) status {
		s.until = latest(s)
		return s
	})
	if changed {
		p.manager.out.Hit("share/backoff-shortened")
		p.requestSave()
	}
}

// retrying reports whether an earlier delivery of the offset has failed, and the group still tries to process it.
func (s status) retrying() bool {
	return s.state == delayed || s.state == available && s.deliveries > 0 || s.state == acquired && s.deliveries > 1
}

// retries describes the start of a window in which every unfinished offset is retrying. The lock limit applies from its
// end, so that these offsets do not hold up new ones. It is the zero value for a group without a backoff.
type retries struct {
	end   int64
	count int64 // of the unfinished offsets
}

// findRetries updates p.retries. Acquiring offsets can only move the end forward, so the result stays safe meanwhile.
func (p *partition) findRetries() {
	p.retries = retries{}
	enabled := p.group.config.backoffMs > 0
	if mutant.Enabled(mutant.ShareBackoffHoldsWindow) {
		enabled = false
	}
	if !enabled {
		return
	}
	for i, s := range p.window.spans {
		p.retries.end = p.window.firstOffset(i)
		if s.retrying() {
			p.retries.count += s.end - p.retries.end
		} else if s.state != finished {
			return
		}
	}
}

// lockBase returns the offset from which the lock limit is counted.
func (p *partition) lockBase() int64 { return max(p.window.start, p.retries.end) }

// windowLimit returns the offset below which records may be delivered for the first time, even within one batch. It
// bounds the unfinished offsets, so that a snapshot always fits in a record.
func (p *partition) windowLimit() int64 {
	if p.group.config.backoffMs == 0 {
		return p.window.start + p.manager.maxWindow()
	}
	return p.lockBase() + p.manager.maxUnfinished() - p.retries.count
}
