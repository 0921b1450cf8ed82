package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// An oversized batch does not fit in a journal frame. It can only be written directly, so where another batch would
// fall back to the journal, it waits until its segment is rolled, created and preallocated.
//
// It needs journal capacity only for its direct entry. Otherwise a stream of small batches could starve it. The limits
// on uncheckpointed and unwritten bytes can therefore be exceeded by one batch.

// Admission is the result of PrepareAppend.
type Admission uint8

// Admissions.
const (
	Admitted     Admission = iota // call Append in the same step
	AwaitJournal                  // try again after the store's next event
	AwaitSegment                  // likewise, but this is no sign of overload
	NoSpace                       // the file system is too full
)

// LargestBatch returns the size in bytes of the largest batch that may be passed to PrepareAppend.
func (s *Store) LargestBatch() int64 { return max(s.MaxBatch(), s.cfg.LargestBatch) }

// JournalBytes returns the append capacity that a batch of the given size needs.
func (s *Store) JournalBytes(size int) int {
	if int64(size) <= s.MaxBatch() {
		return size
	}
	return format.DescriptorSize + record.HeaderSize + 2*event.BlockSize
}

// PrepareAppend reports whether a batch of size bytes with the given max timestamp can be appended to p, which must not
// be offline. If not, it starts the work that the batch has to wait for.
func (s *Store) PrepareAppend(now event.Time, p *Partition, size int, maxTimestamp int64, out *event.Buf) Admission {
	switch {
	case s.Full():
		return NoSpace
	case s.AppendCapacity() < int64(s.JournalBytes(size)):
		s.noteRefusal(now)
		return AwaitJournal
	case int64(size) <= s.MaxBatch():
		return Admitted
	}
	s.now = now
	return s.direct.prepareOversized(p, int64(size), maxTimestamp, out)
}

func (dw *directWriter) prepareOversized(p *Partition, size, maxTimestamp int64, out *event.Buf) Admission {
	dw.closeRun(p, out)
	if p.log.ClaimRoll(size, maxTimestamp, dw.now) {
		dw.writer.roll(p, out)
	}
	f := p.active()
	f.wantsDirect = true
	if _, ok := dw.planWrite(p, f.Size(), size, out); ok {
		out.Hit("store/oversized")
		return Admitted
	}
	dw.journal.EndTurn(dw.now, out) // the owner may have ended this turn already
	if f.Length() < f.Size()+size && dw.now < f.preallocateAt {
		return NoSpace
	}
	out.Hit("store/oversized-waits")
	f.neededLength = ceilBlock(f.Size() + size)
	p.markBusy(f)
	dw.segments.enqueue(p)
	dw.segments.advance(out)
	dw.readCache.evict(out) // it retains the buffers of the writes just started
	return AwaitSegment
}
