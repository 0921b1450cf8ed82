package blocking

import (
	"io"
	"sync"
	"time"
)

// A Write waits until its output has been busy for writeLimit. After that, up to maxQueued bytes wait in memory.
const (
	writeLimit = 100 * time.Millisecond
	maxQueued  = 4 << 20
)

// Writer protects its callers from an output that blocks. While the output keeps up, Write returns after the data is
// written, so a crash loses nothing. Otherwise writes are queued in order, and dropped whole once the queue is full.
// A Writer is safe for concurrent use.
type Writer struct {
	out io.Writer

	mu        sync.Mutex
	notice    func(dropped int) []byte
	queue     []byte
	written   chan struct{} // closed when the current queue has been written
	dropped   int           // writes that would have followed the queue
	idle      chan struct{} // closed when the background goroutine ends; nil while there is none
	busySince time.Time     // start of the current write to out
}

// NewWriter returns a Writer for out.
func NewWriter(out io.Writer) *Writer {
	return &Writer{out: out, written: make(chan struct{})}
}

// SetNotice makes w write the result of notice in place of each run of dropped writes.
func (w *Writer) SetNotice(notice func(dropped int) []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notice = notice
}

// Write implements io.Writer. It never fails.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	if w.dropped > 0 || len(w.queue)+len(p) > maxQueued {
		w.dropped++
	} else {
		w.queue = append(w.queue, p...)
	}
	if w.idle == nil {
		w.idle, w.busySince = make(chan struct{}), time.Now()
		go w.drain()
	}
	written, left := w.written, writeLimit-time.Since(w.busySince)
	w.mu.Unlock()
	wait(written, left)
	return len(p), nil
}

func (w *Writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) > 0 || w.dropped > 0 {
		data, dropped, written, notice := w.queue, w.dropped, w.written, w.notice
		w.queue, w.dropped, w.written = nil, 0, make(chan struct{})
		w.busySince = time.Now()
		w.mu.Unlock()
		if dropped > 0 && notice != nil {
			data = append(data, notice(dropped)...)
		}
		_, _ = w.out.Write(data) // there is no other output to report to
		close(written)
		w.mu.Lock()
	}
	close(w.idle)
	w.idle = nil
}

// Blocked returns how long the current write to the output has taken, or 0, and the number of writes dropped since.
func (w *Writer) Blocked() (duration time.Duration, dropped int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.idle == nil {
		return 0, 0
	}
	return time.Since(w.busySince), w.dropped
}

// Flush waits until the queue is written, or for limit.
func (w *Writer) Flush(limit time.Duration) {
	w.mu.Lock()
	idle := w.idle
	w.mu.Unlock()
	if idle != nil {
		wait(idle, limit)
	}
}

func wait(done <-chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-time.After(limit):
	}
}
