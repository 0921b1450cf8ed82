package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// A truncation is journaled before any file changes (WAL5). Bytes that are only in memory are dropped. If it reaches
// into written bytes, the segment is sealed at that offset and a new one starts there, so that nothing is rewritten.
//
//	before   [ 0 .................. 90 )          only in memory: [70, 90)
//	to 80    [ 0 ............ 80 )                the tail drops [80, 90)
//	to 40    [ 0 .... 40 )[ 40 )                  sealed at 40 and truncated to its exact size
//
// The byte position is known immediately if the batch is in memory or has an index entry. Otherwise the truncation is
// unresolved until the segment has been scanned from the nearest index entry.

// unknownSize is the segment size in the journal entry of an unresolved truncation.
const unknownSize = -1

// CanTruncate reports whether p can be truncated without endangering the checkpoint that a full journal waits for. The
// next checkpoint needs the truncation's frame before its own, so that frame must fit in the first half of the reserve
// (S-12). The current checkpoint is aborted only on a full disk, where it may be waiting for the space that the
// truncation frees. A caller that may truncate many times in a row must wait for this.
func (s *Store) CanTruncate(p *Partition) bool {
	return s.CanTrim() || !s.ckpt.waitsFor(p) && s.journal.CanExpedite(removalEntries)
}

// Truncate truncates p to offset to, as instructed by the leader of epoch. The offset must be a batch boundary at or
// above the log start offset, and not the start of a compacted segment. Leader epochs that start at or after it are
// removed, even if no records are. Reads in flight fail, and derived state is rebuilt.
//
// Pending trims take effect at once, although they are not durable. A caller that reports the log start offset to
// others must therefore wait until HasPendingTrim returns false.
func (s *Store) Truncate(p *Partition, to int64, epoch int32, out *event.Buf) {
	if to < p.StagedStart() {
		invariant.Violated("S-10: truncation of %s-%d to offset %d, below the log start offset %d",
			p.tp.Topic, p.tp.Partition, to, p.StagedStart())
	}
	s.direct.closeRun(p, out)
	s.writer.applyTrims(p, ^uint64(0), out) // keep journal order, as replay does
	size := p.sizeAt(to)
	s.journal.KeepTogether(2, 0)
	seq, _, _ := s.writer.stage(p, journal.Entry{
		Kind: journal.EntryTruncate, Epoch: epoch, Base: to, End: size, Pos: p.log.Generation() + 1,
	})
	if to >= p.log.End() {
		s.writer.applyTruncate(p, to, size, seq, out)
		return
	}
	s.writer.unproven = append(s.writer.unproven, frameWaiter{seq: seq, p: p})
	s.ckpt.abortIfWaitingFor(p, out)
	s.ckpt.eraser.noteRemoval()
	s.writer.truncateInFlight(p, to, size)
	s.writer.applyTruncate(p, to, size, seq, out)
	f := p.active()
	endsInHole := f.Size() <= f.Ranges().End() // only sealing extends the file to its size then
	compacted := f.revision > 0                // it is kept whole if lost batches follow it
	if f.Size() > 0 && (f.Size() < f.Submitted() || endsInHole || compacted || to == p.log.Start()) || f.Unresolved() {
		roll, _, _ := s.writer.stage(p, journal.Entry{Kind: journal.EntryRoll, Base: p.log.End()})
		s.writer.applyRoll(p, roll, out)
	}
	if p.active().revision > 0 {
		invariant.Violated("S-10: truncation of %s-%d to offset %d, where a compacted segment starts",
			p.tp.Topic, p.tp.Partition, to)
	}
	s.segments.enqueue(p)
	s.reader.rebuildDerived(p, out)
}

// sizeAt returns the byte position of offset to in its segment, or unknownSize if finding it needs a read.
func (p *Partition) sizeAt(to int64) int64 {
	g := &p.log.Segments()[p.log.Find(to)]
	if to >= p.log.End() {
		return g.Size
	}
	if to >= g.End { // the offset is in a lost range
		if p.file(g.Base).Unresolved() {
			return unknownSize // g.Size is only a lower bound
		}
		return g.Size
	}
	if to <= g.Base {
		return 0
	}
	if b := p.tail.containing(to); b != nil && b.base == to {
		return b.pos
	}
	_, pos := p.log.Locate(to)
	if e := g.Index.At(pos); e != nil && e.Offset == to {
		return pos
	}
	return unknownSize
}

// applyTruncate applies the truncation in frame seq to the log state, both at run time and in replay.
func (lw *logWriter) applyTruncate(p *Partition, to, size int64, seq uint64, out *event.Buf) {
	if to >= p.log.End() {
		p.log.Truncate(to, size, 0)
		return
	}
	out.Hit("store/truncated")
	p.hw, p.hwRecorded = min(p.hw, to), min(p.hwRecorded, to) // a failback discards committed records
	lw.disk.noteObsoleteFiles()
	unresolved := size == unknownSize
	if unresolved {
		_, size = p.log.Locate(to)
	}
	lw.retain.noteRemoval(p.files[p.log.Find(to):]...)
	cut := p.files[p.log.Find(to)]
	cut.limitIndexFile(p.segment(cut), to, lw.state == Opening)
	for _, base := range p.log.Truncate(to, size, p.checksumAt(cut, size)) {
		f := p.file(base)
		lw.parts.unwritten -= f.Unwritten()
		p.markObsolete(base, seq)
	}
	if len(p.files) == 0 { // the offset is in a lost range before the first segment
		p.openSegment(to)
	}
	f := p.active()
	unwritten := f.Unwritten()
	p.tail.truncate(to, out)
	f.cached.forget()
	p.dropDamageFrom(to)
	p.cachedEnd = min(p.cachedEnd, to)
	f.guardSeq = seq
	f.invalidateIndex()
	f.sealed, f.exact = false, false
	if f.busy { // No checkpoint may release the journal's copy of a block that a power loss could still tear (WAL4).
		out.Hit("store/truncated-during-io")
		f.cutWhileBusy = true
		if mutant.Enabled(mutant.CutWriteNotAwaited) {
			f.cutWhileBusy = false
		}
	}
	p.markBusy(f)
	switch {
	case unresolved:
		f.ShrinkToUnknown()
	case size == 0:
		f.reset()
	default:
		f.Shrink(size)
	}
	lw.parts.unwritten -= unwritten - f.Unwritten()
	p.needPrefix = true
	p.derived.truncate(to)
	if to > p.log.End() { // the offset is in a lost range
		lw.skipToOffset(p, to, seq)
	}
}
