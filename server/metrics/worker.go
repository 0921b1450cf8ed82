package metrics

import (
	"sync"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replication"
)

// Target classifies a durable write.
type Target uint8

// Targets.
const (
	Journal Target = iota // a journal frame
	Segment               // a direct write of a large batch to its segment
	State                 // small files: hard state, checkpoints, identities
	numTargets
)

// String returns the label value.
func (t Target) String() string { return [...]string{"journal", "segment", "state"}[t] }

// TargetOf returns the target for writes to a kind of file.
func TargetOf(kind event.FileKind) Target {
	switch kind {
	case event.FileChunk:
		return Journal
	case event.FileSegment:
		return Segment
	}
	return State
}

// Worker holds the metrics of one worker's event loop. Only LastTurn and Read may be called from outside the loop.
type Worker struct {
	lastTurn atomic.Int64 // event.Time of the last turn
	flushes  [numTargets]histogram

	mu   sync.Mutex // the event loop only uses TryLock (MT-2)
	last Snapshot
}

// Snapshot is a point-in-time copy of a worker's stats.
type Snapshot struct {
	broker.Stats
	Turns, Events uint64
	Ready         bool
	Startup       broker.Startup
	// Damaged lists the damaged ranges. The slice is replaced on change, never modified in place.
	Damaged []replication.DamagedRange
}

// RecordTurn records the end of an event-loop iteration.
func (w *Worker) RecordTurn(now event.Time) { w.lastTurn.Store(int64(now)) }

// LastTurn returns the time at which the latest event-loop iteration ended.
func (w *Worker) LastTurn() event.Time { return event.Time(w.lastTurn.Load()) }

// RecordFlush records a durable write's latency, from submission until the event loop saw the completion.
func (w *Worker) RecordFlush(t Target, took event.Time) { w.flushes[t].observe(took) }

// Publish replaces the snapshot without blocking. It returns false if a reader holds the lock; the caller should
// retry in a later turn.
func (w *Worker) Publish(s *Snapshot) bool {
	if !w.mu.TryLock() {
		return false
	}
	w.last = *s
	w.mu.Unlock()
	return true
}

// Read returns the latest published snapshot.
func (w *Worker) Read() Snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}
