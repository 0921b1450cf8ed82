// Package dates checks the timestamps with which a broker dates data that expires. Several checkers share it.
package dates

import "github.com/highwater-log/highwater/core/event"

// Clock follows the clocks of one broker process. The zero value is ready to use.
type Clock struct {
	events  int
	now     event.Time
	wall    int64
	steps   int   // of the wall clock, by more than a second
	highest int64 // of the wall clock minus the monotonic clock, in milliseconds
	steady  int64 // the lowest such difference before the first step, or at a start
	began   event.Time
}

// Observe must be called with each event of the process.
func (d *Clock) Observe(ev *event.Event) {
	last := d.difference()
	d.now = ev.Now
	d.wall = ev.Wall
	d.events++
	difference := d.difference()
	switch {
	case d.events == 1:
		d.highest, d.steady, d.began = difference, difference, ev.Now
	case max(difference-last, last-difference) > 1000:
		d.steps++
	case d.steps == 0:
		d.steady = min(d.steady, difference)
	}
	// A process starts its broker again after a reshard, and that broker has seen no earlier clock.
	if ev.Kind == event.KindStart {
		d.steady = min(d.steady, difference)
	}
	d.highest = max(d.highest, difference)
}

func (d *Clock) difference() int64 { return d.wall - int64(d.now/event.Millisecond) }

// Allows reports whether the process may give data the date ms in its current step. No date is earlier than the wall
// clock, or later than the clock would be without its steps back. A single such step of minutes changes no date for
// the hour that docs/operating/fault-model.md promises.
func (d *Clock) Allows(ms int64) bool {
	nowMs := int64(d.now / event.Millisecond)
	earliest := d.wall
	if d.steps == 1 && d.steady-d.difference() > 120_000 && d.now-d.began < 3600*event.Second {
		earliest = nowMs + d.steady
	}
	return ms == d.wall && earliest == d.wall || d.steps > 0 && earliest <= ms && ms <= nowMs+d.highest
}
