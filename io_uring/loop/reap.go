package loop

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// completion is a finished operation that has not been reported yet.
type completion struct {
	ev     event.Event
	handle Handle
	effect event.Effect // for logging; set only with err
	err    error
}

// reap reports completions until the loop is closed.
func (l *Loop) reap() {
	if l.c.Recover != nil {
		defer l.c.Recover()
	}
	var finished []completion
	for {
		if err := l.ring.Wait(); err != nil {
			invariant.Violated("IO-1: cannot wait for io_uring completions: %s", err)
		}
		for {
			l.mu.Lock()
			l.retire(len(finished))
			if l.stopping {
				l.mu.Unlock()
				return
			}
			finished = l.collect(finished)
			l.mu.Unlock()
			if len(finished) == 0 {
				break
			}
			for i := range finished {
				l.report(&finished[i])
			}
		}
	}
}

// collect reaps completions, resubmits unfinished operations, starts queued ones, and returns those that finished. It
// reuses spare for the next call. The caller holds mu.
func (l *Loop) collect(spare []completion) []completion {
	clear(spare)
	l.finished = l.finished[:0]
	done, err := l.ring.Reap(l.handleCQE)
	if err != nil {
		invariant.Violated("IO-1: cannot reap io_uring completions: %s", err)
	}
	if done > 0 {
		l.progressAt = time.Now()
	}
	l.admit()
	l.flush()
	finished := l.finished
	l.finished = spare
	return finished
}

// handleCQE applies one kernel result to its slot. The caller holds mu.
func (l *Loop) handleCQE(userData uint64, result int32) {
	if userData >= uint64(len(l.slots)) || l.slots[userData].handle == nil {
		invariant.Violated("UL-2: completion for slot %d, which has no operation in flight", userData)
	}
	slot := uint32(userData)
	op := &l.slots[slot]
	how, err := op.advance(result, l.c.Mode)
	switch {
	case err != nil && op.effect.Op == event.OpReadFile:
		// The kernel merges adjacent reads that are submitted together, so one unreadable block fails its neighbors
		// too, such as the other slot of a hard state. The portable loop repeats each read by itself.
		l.fallBackSlot(slot)
	case how == stepDone:
		o := completion{ev: op.event(err, l.c.Status), handle: op.handle, err: err}
		if err != nil {
			o.effect = op.effect
		}
		l.finished = append(l.finished, o)
		op.end()
		l.free = append(l.free, slot)
	case l.broken:
		l.fallBackSlot(slot)
	case how == stepContinue:
		l.pushSQE(slot)
	default:
		time.AfterFunc(time.Duration(op.retries)*backoffStep, func() { l.resubmit(slot) })
	}
}

// backoffStep is the increase in delay with each retry.
const backoffStep = 100 * time.Microsecond

// resubmit retries the operation in a slot.
func (l *Loop) resubmit(slot uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken {
		l.fallBackSlot(slot)
		return
	}
	l.pushSQE(slot)
	l.flush()
}

// report releases the file handle and delivers the completion event.
func (l *Loop) report(o *completion) {
	l.c.Files.Release(o.handle)
	// As in server/diskloop/posix, ENOSPC is not logged.
	if o.ev.Status == event.StatusIOError || o.ev.Status == event.StatusInaccessible {
		l.c.Log.Error("disk operation failed", "operation", o.effect.String(), "status", o.ev.Status.String(), "error",
			o.err)
	}
	l.c.Done(o.ev)
}
