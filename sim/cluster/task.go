package cluster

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

func (w *worker) startTask(t *event.Task) {
	draw, limit := w.nextDraw(), shortTask
	if draw>>40%longTaskOdds == 0 {
		limit = longTask
	}
	w.tasks = append(w.tasks, t)
	w.schedule(dueTask, w.n.cl.now+1+event.Time(draw%uint64(limit)), uint64(w.index))
}

// completeTask runs any one of the worker's tasks. Running it this late exposes inputs that its owner has changed.
func (w *worker) completeTask() {
	i := int(w.nextDraw() % uint64(len(w.tasks)))
	t := w.tasks[i]
	w.tasks = slices.Delete(w.tasks, i, i+1)
	w.push(t.Run())
}

func (w *worker) nextDraw() uint64 {
	w.turns++
	return w.turnTime.At(w.turns)
}
