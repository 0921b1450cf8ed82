package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A full file system does not fail the store (DISK7). An operation that gets ENOSPC is queued and retried. This is
// safe because it writes the same bytes to the same place, and nothing has relied on a partial result.
//
//	ENOSPC --> queue --> retry the oldest, with backoff from 10 ms to 1 s --> on success, the next at once
//	             |
//	             +--> its segment or partition is dropped: treat it as done, so that the removal can proceed
//
// Meanwhile the store is Full, and its owner rejects requests that need space. The journal is preallocated, so trims
// and deletions can still free some.
//
// A sync is never retried: its data may be lost, and a second sync would not report that (DISK6).

// retryQueue holds the operations that failed with ENOSPC.
type retryQueue struct {
	waiting      []retryableOp // oldest first
	inFlight     event.IOID    // the retry in flight; 0 for none
	retryAt      event.Time
	backoff      event.Time
	filesDropped bool // a segment or partition was dropped since the queue was last checked
}

// retryableOp is an operation that can be repeated after ENOSPC.
type retryableOp struct {
	file     event.File
	size     int64            // of a write
	retry    func(*event.Buf) // emits the operation again
	then     func(*event.Buf) // runs on success
	required bool             // a durable write, which a journal frame may refer to; never skipped
}

// The retry backoff doubles between these limits, so space freed by an operator is noticed within a second.
const (
	minRetryBackoff = 10 * event.Millisecond
	maxRetryBackoff = event.Second
)

// Full reports whether the store is waiting for free disk space. The caller should reject requests that need more.
func (s *Store) Full() bool {
	return s.disk.isFull()
}

func (d *diskIO) isFull() bool {
	return d.awaitsSpace() || d.lacksReserve() || d.journal.Starved()
}

// awaitsSpace reports whether an operation has failed with ENOSPC, and has not succeeded since.
func (d *diskIO) awaitsSpace() bool { return len(d.retries.waiting) > 0 || d.retries.inFlight != 0 }

// lacksReserve reports whether any store of the disk has released its reserve.
func (d *diskIO) lacksReserve() bool {
	return d.reserve.released || d.reserve.neighbors != event.ShortageNone
}

// CanTrim reports whether Trim may be called. On a full disk it is allowed even without append capacity, because the
// checkpoint that would free the journal may itself be waiting for space. The entry then uses the first half of the
// journal's reserve, while that lasts.
func (s *Store) CanTrim() bool {
	return s.AppendCapacity() > 0 || s.state == Ready && s.Full() && s.journal.CanExpedite(removalEntries)
}

// removalEntries is the most entries that a trim, a truncation, or a deletion and a creation stage.
const removalEntries = 2

// expediteIfFull lets frame seq, which will free space, use the journal's reserve if the disk is full.
func (lw *logWriter) expediteIfFull(seq uint64, out *event.Buf) {
	if lw.disk.isFull() {
		lw.journal.Expedite(seq, lw.now, out)
	}
}

// queueRetry queues an operation that failed with ENOSPC, unless its file is obsolete.
func (d *diskIO) queueRetry(x retryableOp, out *event.Buf) {
	r := &d.retries
	out.Hit("store/no-space")
	skip := !x.required && d.parts.isObsolete(x.file)
	if mutant.Enabled(mutant.LostAtRoll) {
		skip = skip || !x.required && d.parts.isSealedSegment(x.file)
	}
	if skip {
		x.then(out)
		return
	}
	if len(r.waiting) == 0 {
		r.backoff = max(r.backoff, minRetryBackoff)
		r.retryAt = d.now + r.backoff
	}
	r.waiting = append(r.waiting, x)
	d.releaseReserve(out)
	if d.stopRequested && r.backoff == maxRetryBackoff {
		d.owner.abortStop(x.file)
	}
}

// noteResult updates the backoff if ev completes the retry in flight.
func (r *retryQueue) noteResult(ev *event.Event) {
	if ev.IO != r.inFlight {
		return
	}
	r.inFlight = 0
	if ev.Status == event.StatusNoSpace {
		r.backoff = min(max(2*r.backoff, minRetryBackoff), maxRetryBackoff) // It is 0 after a success.
		r.retryAt = ev.Now + r.backoff
	} else {
		r.backoff, r.retryAt = 0, ev.Now
	}
}

// retryAfterNoSpace drops retries that are no longer needed, and emits the oldest remaining one if it is due.
func (d *diskIO) retryAfterNoSpace(out *event.Buf) {
	r := &d.retries
	d.limitJournalGrowth()
	if len(r.waiting) == 0 {
		return
	}
	if r.filesDropped {
		r.filesDropped = false
		d.skipObsoleteRetries(out)
	}
	if r.inFlight != 0 || d.now < r.retryAt || len(r.waiting) == 0 {
		return
	}
	x := r.waiting[0]
	r.waiting = slices.Delete(r.waiting, 0, 1)
	x.retry(out)
	r.inFlight = event.NewIOID(d.cfg.Machine, d.lastID)
}

// limitJournalGrowth pauses the growth of a usable journal, if a new chunk would keep the space of a released reserve.
func (d *diskIO) limitJournalGrowth() {
	usable := d.state != Opening || d.journal.Available() > 0 // Recovery must write its first frames.
	d.journal.PauseGrowth(usable && (d.awaitsSpace() || d.lacksReserve() || d.reserve.missing))
}

// skipObsoleteRetries treats queued operations on obsolete files as done, so that the files can be removed.
func (d *diskIO) skipObsoleteRetries(out *event.Buf) {
	waiting := d.retries.waiting
	d.retries.waiting = nil
	for _, x := range waiting {
		if x.required || !d.parts.isObsolete(x.file) {
			d.retries.waiting = append(d.retries.waiting, x)
			continue
		}
		out.Hit("store/no-space-ignored")
		x.then(out)
	}
}

// nextRetry returns when the next retry is due.
func (d *diskIO) nextRetry() event.Time {
	if len(d.retries.waiting) == 0 || d.retries.inFlight != 0 || d.state == Failed || d.state == Refused ||
		d.state == ReadOnly {
		return event.Never
	}
	return d.retries.retryAt
}

// nextDeadline returns when the next retry, or the next attempt to create the reserve file, is due.
func (d *diskIO) nextDeadline() event.Time {
	if len(d.reads.held) > 0 {
		return d.reads.heldUntil
	}
	if d.check.at != 0 {
		return d.check.at
	}
	if d.needsReserve() {
		return min(d.nextRetry(), d.reserve.retryAt)
	}
	return d.nextRetry()
}

// noteObsoleteFiles records that a segment or partition was dropped, so some retries may no longer be needed.
func (d *diskIO) noteObsoleteFiles() { d.retries.filesDropped = true }

// queuedRetries returns the number of operations waiting for free space.
func (d *diskIO) queuedRetries() int { return len(d.retries.waiting) }
