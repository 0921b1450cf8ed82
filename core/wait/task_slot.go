package wait

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// TaskSlot holds the one task that a part of a state machine may have in flight. That part collects the result when it
// next gets to work, so a result has no effect once the state machine has stopped calling it.
type TaskSlot struct {
	owner        event.Machine
	itemsPerStep int

	task     *event.Task // nil if the slot is free
	returned bool
	then     func(*event.Buf) // nil if the result is no longer wanted
}

// NewTaskSlot returns a free slot for owner, which may visit itemsPerStep partitions or records without a task.
func NewTaskSlot(owner event.Machine, itemsPerStep int) TaskSlot {
	return TaskSlot{owner: owner, itemsPerStep: itemsPerStep}
}

// Compute calls work and then then. work follows the rules of event.Task.Work, and visits about the given number of
// items. If those are too many for one step, work becomes a task, and Collect calls then. The slot must be free.
func (s *TaskSlot) Compute(items int, work, then func(*event.Buf), out *event.Buf) {
	if s.IsBusy() {
		invariant.Violated("W-5: a task starts while the previous one of its kind is in flight")
	}
	if items <= s.itemsPerStep {
		work(out)
		then(out)
		return
	}
	s.task = &event.Task{Owner: s.owner, Work: work}
	s.then = then
	out.RunTask(s.task)
}

// IsBusy reports whether a task has started and has not been collected.
func (s *TaskSlot) IsBusy() bool { return s.task != nil }

// OnReturned makes t ready for collection. It ignores the task of another slot.
func (s *TaskSlot) OnReturned(t *event.Task) {
	if s.task == t {
		s.returned = true
	}
}

// DiscardResult makes Collect ignore the result of the task in flight, if any. The slot stays busy until then.
func (s *TaskSlot) DiscardResult() { s.then = nil }

// Collect uses the result of a task that has returned, and reports whether there was one.
func (s *TaskSlot) Collect(out *event.Buf) bool {
	if !s.returned {
		return false
	}
	ended := *s
	*s = NewTaskSlot(s.owner, s.itemsPerStep)
	if ended.then != nil {
		out.EndTask(ended.task)
		ended.then(out)
	}
	return true
}
