package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// jumps is the planted bug: a timer that reads the wall clock, and takes its jumps for time that has passed.
type jumps struct {
	now  event.Time
	wall int64
}

// since is by how much the wall clock went on further than the monotonic one since the last event.
func (j *jumps) since(ev *event.Event) event.Time {
	if !mutant.Enabled(mutant.WaitByWall) {
		return 0
	}
	last := *j
	*j = jumps{ev.Now, ev.Wall}
	ahead := event.Time(ev.Wall-last.wall)*event.Millisecond - (ev.Now - last.now)
	if last.now == 0 || ahead < 2*event.Millisecond { // less is the grain of the wall clock
		return 0
	}
	return ahead
}
