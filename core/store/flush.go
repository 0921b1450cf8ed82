package store

import "github.com/highwater-log/highwater/core/event"

// flight is what one entry has of a log, a batch or several, and the journal has not made durable yet.
type inFlightWrite struct {
	seq  uint64
	p    *Partition // nil once all of it was cut away or its partition deleted
	f    *segmentFile
	end  int64 // of it in its segment, in bytes
	base int64 // its first offset
	next int64 // offset behind it
}

// cutting is a partition whose files are cut or removed once frame seq is durable.
type frameWaiter struct {
	seq uint64
	p   *Partition
}

// land moves flushed ends over what the journal has made durable: a contiguous prefix of the frames (S-6).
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
		if x.p == nil {
			continue
		}
		x.f.durable = max(x.f.durable, x.end)
		x.p.log.Flush(x.next)
		lw.segments.advanceOverExtents(x.p, x.f, out)
		if !x.p.flushQueued {
			x.p.flushQueued = true
			lw.flushed = append(lw.flushed, x.p)
		}
		if x.f.hasWork(int64(lw.cfg.WriteBehind)) || lw.segments.needsPreallocation(x.f) {
			lw.segments.enqueue(x.p)
		}
	}
	if n == 0 {
		return
	}
	left := copy(lw.inFlight, lw.inFlight[n:])
	clear(lw.inFlight[left:])
	lw.inFlight = lw.inFlight[:left]
}

// ground takes what reaches beyond offset to, byte size of its segment, out of the flights of p. What is in flight is in memory, so
// size is known where a flight is cut in two.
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

// TakeFlushed lists the partitions whose flushed end or log start has moved since the last call. The slice is the caller's until then.
func (s *Store) TakeFlushed() []*Partition {
	list := s.writer.flushed
	s.writer.flushed, s.writer.flushedSpare = s.writer.flushedSpare[:0], list
	for _, p := range list {
		p.flushQueued = false
	}
	return list
}
