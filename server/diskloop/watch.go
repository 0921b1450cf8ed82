package diskloop

import (
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// An operation is overdue after transferLimit if it is a read or a write, and otherwise after otherLimit. The sync of a
// whole file system, for example, can take long on a working disk.
const (
	transferLimit = 10 * time.Second
	otherLimit    = time.Minute
)

// Watch detects the operations of one disk loop that are overdue. The zero value is ready for concurrent use.
type Watch struct {
	mu      sync.Mutex
	started map[event.IOID]watchedOp
}

type watchedOp struct {
	at    time.Time
	limit time.Duration
}

// Wrap returns a loop that records each submission to l. Its completions must be passed to Complete.
func (w *Watch) Wrap(l Loop) Loop { return &watchedLoop{l, w} }

// Complete records the end of an operation.
func (w *Watch) Complete(io event.IOID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.started, io)
}

// Overdue returns the age of the oldest overdue operation, or 0 if there is none.
func (w *Watch) Overdue() (oldest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, op := range w.started {
		if age := time.Since(op.at); age >= op.limit {
			oldest = max(oldest, age)
		}
	}
	return oldest
}

type watchedLoop struct {
	Loop
	watch *Watch
}

// Submit implements Loop.
func (l *watchedLoop) Submit(e *event.Effect) {
	w, op := l.watch, watchedOp{time.Now(), otherLimit}
	if e.Op == event.OpReadFile || e.Op == event.OpWriteFile {
		op.limit = transferLimit
	}
	w.mu.Lock()
	if w.started == nil {
		w.started = map[event.IOID]watchedOp{}
	}
	w.started[e.IO] = op
	w.mu.Unlock()
	l.Loop.Submit(e)
}
