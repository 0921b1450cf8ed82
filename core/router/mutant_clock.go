package router

import (
	"github.com/highwater-log/highwater/core/event"
)

// wallClockJumps implements mutant.WaitByWall, which counts wall clock jumps as elapsed time.
type wallClockJumps struct {
	now  event.Time
	wall int64
}

// since returns how much further the wall clock has advanced than the monotonic clock since the last event.
func (j *wallClockJumps) since(ev *event.Event) event.Time {
	last := *j
	*j = wallClockJumps{ev.Now, ev.Wall}
	ahead := event.Time(ev.Wall-last.wall)*event.Millisecond - (ev.Now - last.now)
	if last.now == 0 || ahead < 2*event.Millisecond { // within the wall clock's resolution
		return 0
	}
	return ahead
}
