package store

import "github.com/highwater-log/highwater/core/event"

// Stop begins a clean shutdown. The store flushes the journal, writes all batches to their segments, truncates the
// active segments to their exact size, takes a final checkpoint and marks the hard state clean. State is then
// Stopped.
func (s *Store) Stop(now event.Time, out *event.Buf) {
	s.now = now
	s.stopRequested = true
	if s.state == Ready {
		s.maybeBeginStopping(out)
		s.journal.EndTurn(now, out)
	}
	s.advance(out)
}

// maybeBeginStopping leaves the Ready state once no more entries need to be staged.
func (s *Store) maybeBeginStopping(out *event.Buf) {
	if s.segments.prepareStop() && s.mover.isDrained() {
		s.direct.closeRuns(out)
		s.state = Stopping
	}
}

// advanceStop begins the final checkpoint once the journal is idle and all removals are done. After that the journal
// writes nothing, not even seals.
func (s *Store) advanceStop(out *event.Buf) {
	if s.state == Ready && s.stopRequested {
		s.maybeBeginStopping(out)
	}
	if s.ckpt.final {
		return
	}
	if s.state == Stopping {
		s.journal.ForceSubmit(s.writer.lastSeq, s.now, out)
	}
	if s.state != Stopping || s.ckpt.phase != checkpointIdle || len(s.writer.inFlight) > 0 ||
		s.writer.lastSeq >= s.journal.Durable() ||
		s.journal.InFlight() > 0 || len(s.writer.unproven)+len(s.writer.trims) > 0 || s.parts.blocksCheckpoint() ||
		s.parts.isRebuilding() {
		return
	}
	for _, g := range s.parts.deleted {
		if g.step != deletionDone {
			return
		}
	}
	for _, p := range s.parts.live {
		if len(p.obsolete) > 0 {
			s.segments.enqueue(p)
			return
		}
	}
	s.ckpt.beginFinal(out)
}

// maybeFinishStop enters Stopped and releases cached batches once the final checkpoint is durable, no I/O is in
// flight, and all read results are taken. It runs last in advance, because a stopped store must emit no I/O: a
// reshard may be moving its directories.
func (s *Store) maybeFinishStop(out *event.Buf) {
	if !s.ckpt.finalDone || s.state != Stopping || !s.disk.isIdle() || len(s.reader.completed) > 0 ||
		!s.journal.Quiet() {
		return
	}
	s.state = Stopped
	for _, p := range s.parts.live {
		p.tail.truncate(-1, out)
	}
}

// abortStop abandons a clean stop that has run out of disk space. Waiting could keep the process alive forever, and
// the journal already holds all acknowledged data.
func (s *Store) abortStop(file event.File) {
	s.state = Failed
	s.refusal = Refusal{Code: event.HaltDisk,
		Text: "the file system is full: " + file.Path() + " could not be written for a clean stop. " +
			"All acknowledged records are safe in the journal. Free some disk space and restart"}
}
