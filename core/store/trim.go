package store

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// A trim advances the log start offset in three steps: stage a journal entry, update the log state once the entry is
// proven, and remove the files. A reported start offset thus survives any crash, and no file that recovery needs is
// removed.
//
//	start 0   [ 0 .... 40 )[ 40 .... 90 )[ 90 .... 120 )     trim to 100 staged; everything is still served
//	start 100               ............ [ 90 .... 120 )     proven; reads below 100 are out of range
//	                                     [ 90 .... 120 )     index files, then segment files, are removed
//
// Recovery removes any files that a crash leaves. A checkpoint captured during a trim may cover its entry, so it
// records the new start offset; it is published only after the entry is durable.

// pendingTrim is a trim that is staged but not yet applied.
type pendingTrim struct {
	seq   uint64 // frame of its entry
	start int64
}

// Trim advances the log start offset of p to start, which must not exceed the flushed offset. Log().Start() changes
// once the trim is durable. A start that would not advance it is ignored. Trimming the whole log rolls the active
// segment, so that its file can be removed too. The caller must have checked CanTrim.
func (s *Store) Trim(p *Partition, start int64, out *event.Buf) {
	if out.Observer != nil {
		out.Observer.Trimming(p.tp, start)
	}
	if start <= p.StagedStart() {
		return
	}
	if end := p.log.Flushed(); start > end {
		invariant.Violated("S-13: trim of %s-%d to offset %d, past the flushed offset %d",
			p.tp.Topic, p.tp.Partition, start, end)
	}
	out.Hit("store/trim")
	s.direct.closeRun(p, out)
	s.journal.KeepTogether(2, 0)
	if start == p.log.End() && p.active().Size() > 0 {
		out.Hit("store/trim-all")
		s.writer.roll(p, out)
	}
	seq, _, _ := s.writer.stage(p, journal.Entry{Kind: journal.EntryLogStart, Base: start})
	p.trims = append(p.trims, pendingTrim{seq, start})
	s.writer.trims = append(s.writer.trims, frameWaiter{seq, p})
	s.writer.expediteIfFull(seq, out)
	s.ckpt.eraser.noteRemoval()
	s.retain.noteTrim(p, start)
	if mutant.Enabled(mutant.TrimEarly) {
		s.writer.applyTrim(p, start, 0, out)
	}
	if mutant.Enabled(mutant.FilesFirst) {
		s.segments.removeSegmentsEarly(p, start, out)
	}
}

// removeSegmentsEarly implements the FilesFirst mutant: it removes files before the trim is durable.
func (sw *segmentWriter) removeSegmentsEarly(p *Partition, start int64, out *event.Buf) {
	for _, f := range p.files {
		if p.segment(f).End <= start && f.exists && f.sealed && f.isSettled() && f.readers == 0 {
			sw.disk.remove(sw.path(p, event.FileSegment, f.base), sw.beginOp(p, f), out)
		}
	}
}

// StagedStart returns the log start offset after all pending trims.
func (p *Partition) StagedStart() int64 {
	if n := len(p.trims); n > 0 {
		return p.trims[n-1].start
	}
	return p.log.Start()
}

// HasPendingTrim reports whether a trim of p is staged but not yet durable.
func (p *Partition) HasPendingTrim() bool { return len(p.trims) > 0 }

// Settled reports whether all appends and trims of p are durable.
func (p *Partition) Settled() bool { return p.log.Flushed() == p.log.End() && !p.HasPendingTrim() }

// advanceTrims applies proven trims in journal order, and reports their partitions through TakeFlushed. Being durable
// is not enough: a reported start offset must not regress even if one frame is later corrupted.
func (lw *logWriter) advanceTrims(out *event.Buf) {
	for len(lw.trims) > 0 && lw.hard.isProven(lw.trims[0].seq) && lw.trims[0].seq < lw.journal.Durable() {
		x := lw.trims[0]
		lw.trims = lw.trims[1:]
		if x.p.deleted {
			continue
		}
		damaged := len(x.p.damage) > 0
		lw.applyTrims(x.p, x.seq, out)
		if damaged && len(x.p.damage) == 0 {
			out.Hit("store/damage-cleared")
		}
		lw.segments.enqueue(x.p)
		lw.reader.rebuildDerived(x.p, out)
		lw.noteFlushed(x.p)
	}
	if len(lw.trims) > 0 && lw.capacity() <= 0 {
		lw.hard.proveNow(lw.trims[0].seq, out) // a full journal may have no space for a proving frame
	}
}

// applyTrims applies the pending trims of p up to frame seq.
func (lw *logWriter) applyTrims(p *Partition, seq uint64, out *event.Buf) {
	lw.ckpt.captureBeforeChange(p) // dropping damage can make derived state stale
	for len(p.trims) > 0 && p.trims[0].seq <= seq {
		x := p.trims[0]
		p.trims = p.trims[1:]
		lw.applyTrim(p, x.start, x.seq, out)
		p.notePartialTrim(lw.now + lw.cfg.EraseAfter)
	}
}

// applyTrim applies a trim to the log state, both at run time and in replay.
func (lw *logWriter) applyTrim(p *Partition, start int64, seq uint64, out *event.Buf) {
	lw.disk.noteObsoleteFiles()
	if start > p.log.End() {
		lw.skipToOffset(p, start, seq) // written by an older build, which ended logs at the damage
	}
	if p.log.Flushed() < start {
		p.log.Flush(start) // replay: recovery syncs before anything is visible
	}
	lw.dropSegments(p, p.log.AdvanceStart(start), seq, out)
	p.dropDamageBelow(start)
}

// skipToOffset starts a new segment at base, above the log end offset.
func (lw *logWriter) skipToOffset(p *Partition, base int64, seq uint64) {
	if p.active().base == p.log.End() {
		p.markObsolete(p.active().base, seq)
		if !lw.hard.isProven(seq) {
			lw.unproven = append(lw.unproven, frameWaiter{seq, p})
		}
	}
	p.log.SkipTo(base)
	p.openSegment(base)
}

// dropSegments marks the files of trimmed segments as obsolete and releases their batches. The current checkpoint
// stops waiting for them, since a recovery from it will find the trim in the image or in the journal.
func (lw *logWriter) dropSegments(p *Partition, gone []int64, seq uint64, out *event.Buf) {
	for _, base := range gone {
		f := p.file(base)
		lw.parts.unwritten -= f.Unwritten()
		lw.ckpt.stopWaitingFor(f)
		p.markObsolete(base, seq)
	}
	if len(gone) == 0 {
		return
	}
	out.Hit("store/segments-removed")
	lw.segments.chooseSpares(p, len(gone))
	if slices.ContainsFunc(p.obsolete, func(f *segmentFile) bool { return f.spare }) {
		lw.ckpt.eraser.schedule() // The round that followed the trim's entry may be over already.
	}
	p.tail.dropBelow(p.files[0].base, out)
	if lw.state != Opening {
		before := p.cachedEnd
		lw.cache.admit(p, out) // written batches may have been waiting behind unwritten ones that are now gone
		if p.cachedEnd > before {
			out.Hit("store/tail-admitted-after-trim")
		}
	}
	lw.segments.enqueue(p)
	if !lw.hard.isProven(seq) {
		lw.unproven = append(lw.unproven, frameWaiter{seq, p})
	}
}

// ForgetDeletedDamage forgets the damage of p that lies below the log start offset, and so accepts that Derived lacks
// those batches. It is not journaled: after a crash, the damage may be listed again.
func (s *Store) ForgetDeletedDamage(p *Partition, out *event.Buf) {
	if !p.hasDeletedDamage() {
		return
	}
	out.Hit("store/deleted-damage-forgotten")
	s.writer.ckpt.captureBeforeChange(p)
	p.dropDamageBelow(p.log.Start())
	s.writer.reader.rebuildDerived(p, out)
}

func (p *Partition) hasDeletedDamage() bool {
	return len(p.damage) > 0 && p.damage[0].To <= p.log.Start()
}

// dropDamageBelow forgets damage below the log start offset. If none remains, derived state that had stopped at the
// damage is marked for a rebuild.
func (p *Partition) dropDamageBelow(start int64) {
	if len(p.damage) > 0 {
		p.damage = clipDamage(p.damage, start, math.MaxInt64)
		p.noteDamageChange()
	}
	if len(p.damage) == 0 && p.derived.partial {
		p.derived.partial, p.derived.stale = false, true
	}
}

// dropDamageFrom forgets damage at or above the truncation offset to.
func (p *Partition) dropDamageFrom(to int64) {
	if n := len(p.damage); n > 0 && p.damage[n-1].To > to {
		p.damage = clipDamage(p.damage, 0, to)
		p.noteDamageChange()
	}
}

// clipDamage returns the parts of damage in [from, to).
func clipDamage(damage []Damage, from, to int64) (left []Damage) {
	for _, d := range damage {
		d.From, d.To = max(d.From, from), min(d.To, to)
		if d.From < d.To {
			left = append(left, d)
		}
	}
	return left
}
