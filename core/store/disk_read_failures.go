package store

import (
	"errors"

	"github.com/highwater-log/highwater/core/event"
)

// readFailures tracks the reads that have failed for a reason that may pass.
type readFailures struct {
	prevented PreventedReads
	status    event.Status // of the latest prevented read

	inRecovery bool          // recovery has met an I/O error
	since      event.Time    // when it met the first one
	held       []event.Event // the failed reads of which recovery has not learned yet
	heldUntil  event.Time
}

// PreventedReads describes the reads that could not reach their files.
type PreventedReads struct {
	Count uint64
	File  event.File // that of the latest one
	Ended bool       // File has been read since
}

func (r *readFailures) noteSuccess(file event.File) {
	if r.prevented.Count > 0 && r.prevented.File == file {
		r.prevented.Ended = true
	}
}

// notePrevented records a read that could not reach file. A running shard fails only that read. Recovery, a clean stop
// and the metadata manager cannot continue without it.
func (d *diskIO) notePrevented(file event.File, status event.Status, out *event.Buf) {
	out.Hit("store/read-prevented")
	d.reads.prevented = PreventedReads{Count: d.reads.prevented.Count + 1, File: file}
	d.reads.status = status
	if d.state != Ready || d.stopRequested || d.cfg.Machine == event.MetadataManager {
		d.failIfPrevented(errPrevented, out)
	}
}

// failIfPrevented fails the store if a read has ended with errPrevented.
func (d *diskIO) failIfPrevented(err error, out *event.Buf) {
	if errors.Is(err, errPrevented) {
		d.failOperation("read", d.reads.prevented.File, d.reads.status, out)
	}
}

// holdFailedRead delays the completion of a read that has failed in recovery, and reports whether it did. Recovery
// must refuse the store or give up what it cannot read in the journal. The delays spread the maxReadAttempts of a
// read over Config.RereadWindow. All reads share that time, so that many bad blocks cost no more than one.
func (s *Store) holdFailedRead(ev *event.Event) bool {
	if ev.Status != event.StatusIOError || s.state != Opening || s.recovery == nil ||
		s.recovery.phase != recoveryPlanning {
		return false
	}
	r := &s.disk.reads
	if !r.inRecovery {
		r.inRecovery, r.since = true, s.now
	}
	for _, until := range [...]event.Time{r.since + s.cfg.RereadWindow/8, r.since + s.cfg.RereadWindow} {
		if s.now < until {
			r.held, r.heldUntil = append(r.held, *ev), until
			return true
		}
	}
	return false
}

// releaseFailedReads completes the reads that holdFailedRead has delayed, if that is due.
func (s *Store) releaseFailedReads(out *event.Buf) {
	held := s.disk.reads.held
	if len(held) == 0 || s.now < s.disk.reads.heldUntil {
		return
	}
	out.Hit("store/failed-read-delayed")
	s.disk.reads.held = nil
	for i := range held {
		held[i].Now = s.now
		s.complete(&held[i], out)
	}
}
