package posix

import (
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/files"
)

// Goroutines per queue. The flush queue needs enough for the in-flight journal frames of all shards, the work queue
// enough to keep the device busy with reads and write-behind, and the slow queue two so that a removal can overtake a
// long allocation.
const (
	flushWorkers = 16
	workWorkers  = 8
	slowWorkers  = 2
)

// Pacer delays the steps in which the loop frees the blocks of a file.
type Pacer interface {
	// Freed pauses after size bytes were freed in the given time.
	Freed(size int64, took time.Duration)
}

type unpaced struct{}

func (unpaced) Freed(int64, time.Duration) {}

// Loop executes disk effects in a data directory.
type Loop struct {
	// Pacer may be replaced before the first Submit.
	Pacer Pacer

	dir  *files.Dir
	log  *slog.Logger
	done func(event.Event)

	flush, work, slow, sync *effectQueue
	workers                 sync.WaitGroup
	syncErr                 error // first SyncFs failure; used only by runSyncs

	toFree chan *os.File // removed files whose blocks are not freed yet
	closed chan struct{} // closed by Close
	freer  sync.WaitGroup
	once   sync.Once // makes Close idempotent
}

// New starts a loop. done receives one IODone event per submitted effect, on any goroutine, with Now and Wall unset.
// done must not call Close.
func New(dir *files.Dir, log *slog.Logger, done func(event.Event)) *Loop {
	l := &Loop{dir: dir, log: log, done: done, flush: newEffectQueue(), work: newEffectQueue(), slow: newEffectQueue(),
		sync: newEffectQueue(), Pacer: unpaced{},
		toFree: make(chan *os.File, maxPendingFrees), closed: make(chan struct{})}
	l.start(l.flush, flushWorkers)
	l.start(l.work, workWorkers)
	l.start(l.slow, slowWorkers)
	l.workers.Go(l.runSyncs)
	l.freer.Go(l.freeRemoved)
	return l
}

// Name describes how writes are made durable, for the startup message.
func (l *Loop) Name() string { return "pwrite, " + l.dir.Mode().String() }

// Submit queues a disk effect without blocking. The effect's Data must not change until it completes.
func (l *Loop) Submit(e *event.Effect) {
	Check(e)
	l.route(e).push(e)
}

// Flush does nothing, because effects start as soon as they are submitted.
func (l *Loop) Flush() {}

// Close waits for all submitted effects and stops the loop's goroutines.
func (l *Loop) Close() { l.once.Do(l.close) }

func (l *Loop) close() {
	l.flush.close()
	l.work.close()
	l.slow.close()
	l.sync.close()
	close(l.closed)
	l.workers.Wait()
	close(l.toFree)
	l.freer.Wait()
}

// route picks the queue for e, keeping slow operations away from flushes (IO-4).
func (l *Loop) route(e *event.Effect) *effectQueue {
	switch e.Op {
	case event.OpSyncFs:
		return l.sync
	case event.OpAllocateFile:
		if e.File.Kind == event.FileReserve {
			return l.slow // Nothing waits for it.
		}
	case event.OpRemoveFile:
		return l.slow
	case event.OpWriteFile:
		if e.Durable && e.File.Kind != event.FileSegment {
			return l.flush // latency-critical, so kept apart from large direct writes to segments
		}
	}
	return l.work
}

func (l *Loop) start(from *effectQueue, workers int) {
	for range workers {
		l.workers.Go(func() {
			for {
				e, ok := from.pop()
				if !ok {
					return
				}
				l.done(l.execute(&e))
			}
		})
	}
}

// runSyncs serves all queued SyncFs effects with a single sync that starts after they were submitted (IO-6). Stores
// tend to checkpoint at about the same time.
func (l *Loop) runSyncs() {
	for {
		waiting := l.sync.popAll()
		if len(waiting) == 0 {
			return
		}
		done := l.execute(&waiting[0])
		for i := range waiting {
			done.IO, done.To = waiting[i].IO, waiting[i].IO.Machine()
			l.done(done)
		}
	}
}
