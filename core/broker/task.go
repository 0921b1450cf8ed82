package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// taskSlot holds the one task that a part of the metadata manager may have in flight. That part collects the result
// when it next gets to work, so a result has no effect once the manager has stopped calling it.
type taskSlot struct {
	task     *event.Task // nil if the slot is free
	returned bool
	then     func(*event.Buf) // nil if the result is no longer wanted
}

// compute calls work and then then. work follows the rules of event.Task.Work, and visits about the given number of
// partitions or records. If those are too many for one step, work becomes the task of s, and s.collect calls then.
func (mm *metadataManager) compute(s *taskSlot, items int, work, then func(*event.Buf), out *event.Buf) {
	if s.isBusy() {
		invariant.Violated("K-23: a task starts while the previous one of its kind is in flight")
	}
	if items <= mm.changesPerStep {
		work(out)
		then(out)
		return
	}
	*s = taskSlot{task: &event.Task{Owner: event.MetadataManager, Work: work}, then: then}
	out.RunTask(s.task)
}

// onTaskReturned marks the slot of t as ready for collection.
func (mm *metadataManager) onTaskReturned(t *event.Task) {
	for _, s := range [...]*taskSlot{&mm.active.task, &mm.applier.task, &mm.publisher.task} {
		s.returned = s.returned || s.task == t
	}
}

func (s *taskSlot) isBusy() bool { return s.task != nil }

// collect uses the result of a task that has returned, and reports whether there was one.
func (s *taskSlot) collect(out *event.Buf) bool {
	if !s.returned {
		return false
	}
	ended := *s
	*s = taskSlot{}
	if ended.then != nil {
		out.EndTask(ended.task)
		ended.then(out)
	}
	return true
}
