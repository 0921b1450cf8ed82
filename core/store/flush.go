package store

import "github.com/highwater-log/highwater/core/event"

// inFlightWrite is an append entry, of one or more batches, whose journal frame is not durable yet.
type inFlightWrite struct {
	seq  uint64
	at   event.Time // end of the turn that appended it; Never until then
	p    *Partition // nil if the batches were truncated or the partition deleted
	f    *segmentFile
	end  int64 // end position in the segment, in bytes
	base int64 // first offset
	next int64 // offset after the last record
}

// frameWaiter is a partition that has work to do once frame seq is proven.
type frameWaiter struct {
	seq uint64
	p   *Partition
}

// advanceFlushed advances flushed offsets over the durable prefix of the journal (S-6).
func (lw *logWriter) advanceFlushed(out *event.Buf) {
	durable := lw.journal.Durable()
	for len(lw.unproven) > 0 && lw.hard.isProven(lw.unproven[0].seq) {
		lw.segments.enqueue(lw.unproven[0].p)
		lw.unproven = lw.unproven[1:]
	}
	n := 0
	for n < len(lw.inFlight) && lw.inFlight[n].seq < durable {
		x := &lw.inFlight[n]
		n++
		if x.at <= lw.now {
			lw.flushWait, lw.flushCount = lw.flushWait+lw.now-x.at, lw.flushCount+1
			lw.retain.policy.NoteFlushed(lw.now - x.at)
		}
		if x.p == nil {
			continue
		}
		x.f.MarkDurable(x.end)
		x.p.log.Flush(x.next)
		lw.segments.advanceOverExtents(x.p, x.f, out)
		lw.noteFlushed(x.p)
		if x.f.hasWork(int64(lw.cfg.WriteBehind)) && !lw.retain.defers(x.f) || lw.segments.needsPreallocation(x.f) {
			lw.segments.enqueue(x.p)
		}
	}
	if n == 0 {
		return
	}
	if n == len(lw.inFlight) && cap(lw.inFlight) > max(1024, 64*n) {
		lw.inFlight = nil // The burst of small batches that needed this capacity has ended.
		return
	}
	left := copy(lw.inFlight, lw.inFlight[n:])
	clear(lw.inFlight[left:])
	lw.inFlight = lw.inFlight[:left]
}

// truncateInFlight truncates the in-flight writes of p at offset to, which is byte size of its segment. In-flight
// batches are in memory, so size is always known when a write has to be split.
func (lw *logWriter) truncateInFlight(p *Partition, to, size int64) {
	for i := range lw.inFlight {
		switch x := &lw.inFlight[i]; {
		case x.p != p || x.next <= to:
		case x.base < to:
			x.next, x.end = to, size
		default:
			x.p, x.f = nil, nil
		}
	}
}

// stampInFlight sets the time of this turn's appends. During an append, the store's clock is that of an earlier turn.
func (lw *logWriter) stampInFlight() {
	for i := len(lw.inFlight) - 1; i >= 0 && lw.inFlight[i].at == event.Never; i-- {
		lw.inFlight[i].at = lw.now
	}
}

func (lw *logWriter) noteFlushed(p *Partition) {
	if !p.flushQueued {
		p.flushQueued, lw.flushed = true, append(lw.flushed, p)
	}
}

// TakeFlushTime returns the mean time from an append to its flush since the previous call, or 0 if none was flushed.
func (s *Store) TakeFlushTime() event.Time {
	mean := s.writer.flushWait / event.Time(max(s.writer.flushCount, 1))
	s.writer.flushWait, s.writer.flushCount = 0, 0
	return mean
}

// TakeFlushed returns the partitions whose flushed offset or log start offset has advanced since the last call. The
// slice is valid until the next call.
func (s *Store) TakeFlushed() []*Partition {
	list := s.writer.flushed
	s.writer.flushed, s.writer.flushedSpare = s.writer.flushedSpare[:0], list
	for _, p := range list {
		p.flushQueued = false
	}
	return list
}
