package broker

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// A broker reopens its stores after a write error that has passed:
//
//	the store is read-only   it serves reads, and tests its disk with backoff
//	a test write succeeds    the broker shuts down, unless it has reached the limit (K-22)
//	the caller starts a new broker with Config.Reopens, which recovers from the disk as after a crash
//
// An I/O error that halts the broker, such as one during recovery, skips the first two steps.

// Reopens counts the consecutive times that a broker has reopened its stores.
type Reopens int

// MaxReopens is the limit on Reopens. The count starts again once a broker has run for reopenWindow.
const MaxReopens Reopens = 5

const reopenWindow = 3600 * event.Second

// Backoff returns the wait before attempt r.
func (r Reopens) Backoff() event.Time { return 125 * event.Millisecond << r }

// ReopenStatus describes a broker's response to write errors.
type ReopenStatus struct {
	Count Reopens
	// Refusal is why the broker leaves a store read-only although its disk works again, or "".
	Refusal string
}

// storeFailures tracks the failures of a broker's stores.
type storeFailures struct {
	metadata  MetadataFault
	status    ReopenStatus
	startedAt event.Time
	// These are set once the disk of a read-only store works again.
	shardWritable, metadataWritable bool
	reopening                       bool // the broker is shutting down to reopen its stores
}

// maybeReopen begins the shutdown after which the stores are reopened, if that is due.
func (mm *metadataManager) maybeReopen(out *event.Buf) {
	f := &mm.failures
	if mm.now >= f.startedAt+reopenWindow && f.status.Refusal == "" {
		f.status.Count = 0
	}
	due := f.shardWritable
	if mm.store.State() == store.ReadOnly { // The broker cannot start without this store.
		f.metadataWritable = f.metadataWritable || mm.store.TakeWritable()
		due = f.metadataWritable
	}
	if mutant.Enabled(mutant.NeverReopens) {
		due = false
	}
	switch {
	case !due || f.status.Refusal != "" || mm.phase == stopping || mm.shutdownDeadline != 0:
	case mm.standalone() && mm.log != nil && len(mm.log.Partition().Damaged()) > 0:
		f.status.Refusal = "the metadata log is damaged, so the broker may not start again: copy its records first"
	case f.status.Count >= MaxReopens:
		f.status.Refusal = fmt.Sprintf("it has failed again after the broker reopened its stores %d times", MaxReopens)
	default:
		out.Hit("broker/reopening")
		f.reopening = true
		mm.beginShutdown(out)
	}
}

// Reopen reports whether a broker that has halted with code is to be started again, unless its operator has stopped it.
// The caller waits for delay, and passes next in Config.Reopens. Call it once all workers have stopped.
func (b *Broker) Reopen(code event.HaltCode) (next Reopens, delay event.Time, ok bool) {
	f := &b.manager.failures
	next = f.status.Count + 1
	if f.reopening && (code == event.HaltClean || code == event.HaltDisk) {
		if next > MaxReopens {
			invariant.Violated("K-22: the broker reopens its stores %d times in a row", next)
		}
		return next, 0, true // The store has waited before it tested its disk.
	}
	return next, next.Backoff(), code == event.HaltDisk && next <= MaxReopens
}
