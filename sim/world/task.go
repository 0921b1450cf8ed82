package world

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Most tasks return within shortTask. One in longTaskOdds takes up to longTask, so that elections, commits and faults
// happen in the meantime.
const (
	shortTask    = 200 * event.Microsecond
	longTask     = 10 * event.Millisecond
	longTaskOdds = 16
)

func (c *worker) startTask(t *event.Task) {
	draw, limit := c.nextDraw(), shortTask
	if draw>>40%longTaskOdds == 0 {
		limit = longTask
	}
	c.tasks = append(c.tasks, t)
	c.schedule(dueTask, c.n.w.now+1+event.Time(draw%uint64(limit)), uint64(c.index))
}

// completeTask runs any one of the worker's tasks. Running it this late exposes inputs that its owner has changed.
func (c *worker) completeTask() {
	i := int(c.nextDraw() % uint64(len(c.tasks)))
	t := c.tasks[i]
	c.tasks = slices.Delete(c.tasks, i, i+1)
	c.push(t.Run())
}

func (c *worker) nextDraw() uint64 {
	c.turns++
	return c.turnTime.At(c.turns)
}
