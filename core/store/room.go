package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A full file system is no failure (DISK7). An order that found no room is kept with all that it needs, and given anew: the bytes
// are the same, the place is the same, and nobody has believed what a part of it may have left there. Whatever waits for it
// waits on: a checkpoint, a segment's next write, a start.
//
//	order --> no room --> waits --- knock: the oldest one, alone; 10 ms, 20 ms, ... 1 s apart ---> room: the next one at once
//	                        |
//	                        +------ its segment or partition is given up: it counts as done, because the removal waits for it
//
// Meanwhile the store is Full. Its journal has its chunks, so what frees room goes on: a deletion and a log's beginning are
// records there, and removals. What would need more room is refused by the store's owner.
//
// A sync that finds no room is none of these: what it covered may be gone, and no second one would say so (DISK6).

// room is the books of the orders that found none.
type retryQueue struct {
	waiting      []retryableOp // oldest first
	inFlight     event.IOID    // the one that was given anew and has not ended; 0 for none
	retryAt      event.Time    // when the next one knocks
	backoff      event.Time    // between two of them
	filesDropped bool          // a segment or a partition was given up since the last look
}

// roomless is an order that found no room.
type retryableOp struct {
	file     event.File
	retry    func(*event.Buf) // gives the order anew
	then     func(*event.Buf) // what follows it
	required bool             // a frame of the journal refers to what it writes: it has to come about, whoever wants it
}

// Pauses between two knocks. They double: whoever frees room by hand waits for a second at most, and a disk that stays full for a
// day is asked once in that.
const (
	minRetryBackoff = 10 * event.Millisecond
	maxRetryBackoff = event.Second
)

// Full reports whether something waits for room on the file system. What would need more of it is better refused.
func (s *Store) Full() bool {
	return s.disk.isFull()
}

func (d *diskIO) isFull() bool {
	return len(d.retries.waiting) > 0 || d.retries.inFlight != 0 || d.reserve.released || d.journal.Starved()
}

// MayFree reports whether a log start may be staged. On a full file system always: the checkpoint that would free the ring may be what
// waits for room. The ring's reserve is for that, and the frames that this checkpoint needs are before any that come now.
func (s *Store) MayFree() bool { return s.Room() > 0 || s.state == Ready && s.Full() }

// hurry has the record of what frees room written, on a full file system from the ring's reserve.
func (lw *logWriter) expediteIfFull(seq uint64, out *event.Buf) {
	if lw.disk.isFull() {
		lw.journal.Demand(seq, lw.now, out)
	}
}

// wait keeps an order that found no room.
func (d *diskIO) queueRetry(x retryableOp, out *event.Buf) {
	r := &d.retries
	out.Hit("store/no-room")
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

// answered takes the end of any order that changes the disk: one that had knocked says whether there is room.
func (r *retryQueue) noteResult(ev *event.Event) {
	if ev.IO != r.inFlight {
		return
	}
	r.inFlight = 0
	if ev.Status == event.StatusNoSpace {
		r.backoff = min(2*r.backoff, maxRetryBackoff)
		r.retryAt = ev.Now + r.backoff
	} else {
		r.backoff, r.retryAt = 0, ev.Now
	}
}

// knockAgain gives the oldest order anew when it is time to, after those were let go that nobody waits for any more.
func (d *diskIO) retryAfterNoSpace(out *event.Buf) {
	r := &d.retries
	d.journal.Leave(d.state != Opening && (len(r.waiting) > 0 || r.inFlight != 0))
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

// forgoOrders lets orders count as done whose files are to be removed: that is what will make room.
func (d *diskIO) skipObsoleteRetries(out *event.Buf) {
	waiting := d.retries.waiting
	d.retries.waiting = nil
	for _, x := range waiting {
		if x.required || !d.parts.isObsolete(x.file) {
			d.retries.waiting = append(d.retries.waiting, x)
			continue
		}
		out.Hit("store/no-room-needed")
		x.then(out)
	}
}

// unwanted reports whether a file belongs to a segment that its log has given up, or to a deleted partition.
func (ps *partitionSet) isObsolete(f event.File) bool {
	if f.Kind != event.FileSegment && f.Kind != event.FileIndex || ps.state == Opening {
		return false
	}
	p := ps.get(f.TP())
	return p == nil || p.file(f.Base) == nil || ps.hasPendingDeletion(f.TP())
}

// rolledPast is the planted bug: whose segment takes no appends any more is taken for somebody whom nobody waits for.
func (ps *partitionSet) isSealedSegment(f event.File) bool {
	if f.Kind != event.FileSegment || ps.state == Opening {
		return false
	}
	segment := ps.get(f.TP()).file(f.Base)
	return segment.sealed && segment.exists
}

// dueRoom is when the next order knocks.
func (d *diskIO) nextRetry() event.Time {
	if len(d.retries.waiting) == 0 || d.retries.inFlight != 0 || d.state == Failed || d.state == Refused || d.state == ReadOnly {
		return event.Never
	}
	return d.retries.retryAt
}

// giveUpStop ends a stop that finds no room for its last checkpoint: to wait for somebody who makes some would keep the process for
// ever, and nothing needs it.
func (s *Store) abortStop(file event.File) {
	s.state = Failed
	s.refusal = Refusal{Code: event.HaltDisk, Text: "the file system is full: " + file.Path() + " could not be written for a clean stop. " +
		"Nothing that was acknowledged is lost: the journal has it. Make room, and start again"}
}

// nextDeadline returns when the next retry, or the next attempt to create the reserve file, is due.
func (d *diskIO) nextDeadline() event.Time {
	if d.needsReserve() {
		return min(d.nextRetry(), d.reserve.retryAt)
	}
	return d.nextRetry()
}

// noteObsoleteFiles records that a segment or partition was dropped, so some retries may no longer be needed.
func (d *diskIO) noteObsoleteFiles() { d.retries.filesDropped = true }

// queuedRetries returns the number of operations waiting for free space.
func (d *diskIO) queuedRetries() int { return len(d.retries.waiting) }

func (d *diskIO) cancelRetries() { d.retries = retryQueue{} }
