package store

import "github.com/highwater-log/highwater/core/event"

// Stop asks for a clean end: what is staged becomes durable, everything is written behind, the active segments are cut
// to their exact size, a last checkpoint is made, and the hard state says Clean. Then the state is Stopped.
func (s *Store) Stop(now event.Time, out *event.Buf) {
	s.now = now
	s.stopRequested = true
	if s.state == Ready {
		s.maybeBeginStopping(out)
		s.journal.EndTurn(now, out)
	}
	s.advance(out)
}

// endReady ends the service once nothing is left that the journal has to know first.
func (s *Store) maybeBeginStopping(out *event.Buf) {
	if s.segments.prepareStop() {
		s.direct.closeRuns(out)
		s.state = Stopping
	}
}

// maybeStop begins the last checkpoint once the journal is idle and nothing else is under way. From then on the journal writes
// nothing more, seals included: what it held is in the checkpoint.
func (s *Store) advanceStop(out *event.Buf) {
	if s.state == Ready && s.stopRequested {
		s.maybeBeginStopping(out)
	}
	if s.ckpt.final {
		return
	}
	if s.state == Stopping {
		s.journal.Demand(s.writer.lastSeq, s.now, out)
	}
	if s.state != Stopping || s.ckpt.phase != checkpointIdle || len(s.writer.inFlight) > 0 || s.writer.lastSeq >= s.journal.Durable() ||
		s.journal.Flying() > 0 || len(s.writer.unproven)+len(s.writer.trims) > 0 || s.parts.blocksCheckpoint() {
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

// maybeEnd ends the store once the last checkpoint is durable, no operation is under way, an index or a read for somebody, and all
// reads were told. It is asked last, because a store that has stopped orders nothing: a change of the number of shards moves its
// folders. What memory kept for readers goes.
func (s *Store) maybeFinishStop(out *event.Buf) {
	if !s.ckpt.finalDone || s.state != Stopping || !s.disk.isIdle() || len(s.reader.completed) > 0 || !s.journal.Quiet() {
		return
	}
	s.state = Stopped
	for _, p := range s.parts.live {
		p.tail.truncate(-1, out)
	}
}
