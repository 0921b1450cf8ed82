package share

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/timer"
)

// task schedules a partition or a request. It runs at the end of a turn in which it was woken or its deadline passed,
// and then does whatever its state allows, so waking it without need is harmless.
type task struct {
	id    uint64
	run   func() (deadline event.Time) // returns event.Never to wait until it is woken
	woken bool                         // listed in Manager.runnable
}

// startTask registers t and wakes it.
func (m *Manager) startTask(t *task, run func() event.Time) {
	t.id = m.calls.NextNumber()
	t.run = run
	m.tasks[t.id] = t
	m.wake(t)
}

// stopTask ensures that t never runs again, even if it has been woken or is woken later.
func (m *Manager) stopTask(t *task) {
	delete(m.tasks, t.id)
	m.deadlines.Cancel(t.id)
}

func (m *Manager) stopped(t *task) bool { return m.tasks[t.id] == nil }

func (m *Manager) wake(t *task) {
	if t.woken {
		return
	}
	t.woken = true
	m.runnable = append(m.runnable, t)
}

func (m *Manager) wakeDueTasks() {
	for {
		id, due := m.deadlines.Pop(m.now)
		if !due {
			return
		}
		m.wake(m.tasks[id])
	}
}

// runTasks runs the woken tasks, including those that they wake.
func (m *Manager) runTasks() {
	for len(m.runnable) > 0 {
		t := m.runnable[0]
		m.runnable[0] = nil // The array must not keep a finished request in memory.
		m.runnable = m.runnable[1:]
		t.woken = false
		if m.stopped(t) {
			continue
		}

		deadline := t.run()
		if deadline == event.Never {
			m.deadlines.Cancel(t.id)
		} else {
			m.deadlines.Set(t.id, deadline)
		}
	}
}

// Limits of the backoff after a failure to load, to save or to write dead letters.
const (
	minBackoff = 10 * event.Millisecond
	maxBackoff = 500 * event.Millisecond
)

// retry delays the next attempt of an operation that has failed.
type retry struct {
	backoff   timer.Backoff
	notBefore event.Time
}

func newRetry() retry { return retry{backoff: timer.Backoff{Min: minBackoff, Max: maxBackoff}} }

func (r *retry) fail(now event.Time) { r.notBefore = now + r.backoff.Next() }

func (r *retry) reset() {
	r.backoff.Reset()
	r.notBefore = 0
}

func (r *retry) due(now event.Time) bool { return now >= r.notBefore }
