package node

import "github.com/highwater-log/highwater/core/event"

// runTask runs t on a goroutine of its own. A state machine has only a few tasks in flight. They use nothing but
// garbage-collected memory, so a broker that halts need not wait for them.
func (l *loop) runTask(t *event.Task) {
	go func() {
		defer l.onPanic()
		l.queue.push(t.Run())
	}()
}
