package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/mutant"
)

// A log's beginning moves in three steps, each behind the one before it: its record is staged, the record is durable, the
// files go. The books follow the second step. So whoever is told a start keeps it over every crash, what is read below a
// start to come is still there, and no file goes that a recovery could miss.
//
//	start 0   [ 0 .... 40 )[ 40 .... 90 )[ 90 .... 120 )     Trim to 100: the record is on its way, all is served
//	start 100               ............ [ 90 .... 120 )     it is durable: two segments leave the books, their files
//	                                                         are doomed; a read below 100 is out of range
//	                                     [ 90 .... 120 )     index and segment are removed, one after the other
//
// A file that a crash leaves behind is in no book any more: recovery takes it away like any stray (settle). An image
// that is taken while a record is on its way speaks of the log as the record will leave it, because the record may be
// covered by it; it becomes a checkpoint only behind the record.

// trim is a log start on its way.
type pendingTrim struct {
	seq   uint64 // the frame of its record
	start int64
}

// Trim lets the log of p begin at start, at most Promised, once the record of it is durable; Log().Start() tells when. A
// start that is no news is none here either. Where nothing is left, the active segment is rolled, so that its file goes too.
// The caller has asked MayFree.
func (s *Store) Trim(p *Partition, start int64, out *event.Buf) {
	if start <= p.stagedStart() {
		return
	}
	if end := p.log.Flushed(); start > end {
		invariant.Violated("S-13: log start of %s-%d to %d, durable is %d", p.tp.Topic, p.tp.Partition, start, end)
	}
	out.Hit("store/trim")
	s.direct.closeRun(p, out)
	s.journal.Together(2, 0)
	if start == p.log.End() && p.active().size > 0 {
		out.Hit("store/trim-all")
		s.writer.roll(p, out)
	}
	seq, _, _ := s.writer.stage(p, journal.Entry{Kind: journal.EntryLogStart, Base: start})
	p.trims = append(p.trims, pendingTrim{seq, start})
	s.writer.trims = append(s.writer.trims, frameWaiter{seq, p})
	s.writer.expediteIfFull(seq, out)
	if mutant.Enabled(mutant.TrimEarly) {
		s.writer.applyTrim(p, start, 0, out)
	}
	if mutant.Enabled(mutant.FilesFirst) {
		s.segments.removeSegmentsEarly(p, start, out)
	}
}

// removeFirst is the planted bug: files go that the log has until the record is durable.
func (sw *segmentWriter) removeSegmentsEarly(p *Partition, start int64, out *event.Buf) {
	for _, f := range p.files {
		if p.segment(f).End <= start && f.exists && f.sealed && f.isSettled() && f.readers == 0 {
			sw.disk.remove(sw.path(p, event.FileSegment, f.base), sw.beginOp(p, f), out)
		}
	}
}

// begins is where the log will begin when every record on its way is durable.
func (p *Partition) stagedStart() int64 {
	if n := len(p.trims); n > 0 {
		return p.trims[n-1].start
	}
	return p.log.Start()
}

// Settled reports whether everything that was ordered of p's log is durable, its beginning included.
func (p *Partition) Settled() bool { return p.log.Flushed() == p.log.End() && len(p.trims) == 0 }

// landTrims moves the starts whose records are durable, in the order of the records. Their partitions count as flushed. Who is told a
// start must never see it go back: so a recovery has to be sure to know of the record, whichever frame may rot.
func (lw *logWriter) advanceTrims(out *event.Buf) {
	if len(lw.trims) > 0 && lw.capacity() <= 0 {
		lw.hard.proveNow(lw.trims[0].seq, out) // no other frame may come before what this one frees
	}
	for len(lw.trims) > 0 && lw.hard.isProven(lw.trims[0].seq) && lw.trims[0].seq < lw.journal.Durable() {
		x := lw.trims[0]
		lw.trims = lw.trims[1:]
		if x.p.deleted {
			continue
		}
		damaged := len(x.p.damage) > 0
		lw.applyTrims(x.p, x.seq, out)
		if damaged && len(x.p.damage) == 0 {
			out.Hit("store/healed")
		}
		lw.segments.enqueue(x.p)
		lw.reader.rebuildDerived(x.p, out)
		if !x.p.flushQueued {
			x.p.flushQueued = true
			lw.flushed = append(lw.flushed, x.p)
		}
	}
}

// applyTrims moves the start of p by the records up to frame seq.
func (lw *logWriter) applyTrims(p *Partition, seq uint64, out *event.Buf) {
	lw.ckpt.captureBeforeChange(p) // derived state of what heals is built anew
	for len(p.trims) > 0 && p.trims[0].seq <= seq {
		x := p.trims[0]
		p.trims = p.trims[1:]
		lw.applyTrim(p, x.start, x.seq, out)
	}
}

// applyTrim is a record's effect on the books, the same when it is durable and when it is replayed.
func (lw *logWriter) applyTrim(p *Partition, start int64, seq uint64, out *event.Buf) {
	lw.disk.noteObsoleteFiles()
	if start > p.log.End() {
		lw.skipToOffset(p, start, seq) // the record is of an earlier build, whose logs ended before what was lost
	}
	if p.log.Flushed() < start {
		p.log.Flush(start) // a replay makes durable what it read, before anybody sees it
	}
	lw.dropSegments(p, p.log.Advance(start), seq, out)
	p.dropDamageBelow(start)
}

// gap begins a segment at base, above the end of the log.
func (lw *logWriter) skipToOffset(p *Partition, base int64, seq uint64) {
	if p.active().size == 0 {
		p.markObsolete(p.active().base, seq)
		if !lw.hard.isProven(seq) {
			lw.unproven = append(lw.unproven, frameWaiter{seq, p})
		}
	}
	p.log.Gap(base)
	p.openSegment(base)
}

// shed dooms the files of segments that the log gave up, and forgets what memory has of them. A checkpoint under way does
// not wait for their bytes any more: whoever recovers its image has the record, or an image that speaks of it.
func (lw *logWriter) dropSegments(p *Partition, gone []int64, seq uint64, out *event.Buf) {
	for _, base := range gone {
		f := p.file(base)
		lw.parts.unwritten -= f.size - f.written
		f.size = f.written
		lw.ckpt.stopWaitingFor(f)
		p.markObsolete(base, seq)
	}
	if len(gone) == 0 {
		return
	}
	out.Hit("store/shed")
	p.tail.dropBelow(p.files[0].base, out)
	lw.segments.enqueue(p)
	if !lw.hard.isProven(seq) {
		lw.unproven = append(lw.unproven, frameWaiter{seq, p})
	}
}

// heal forgets damage below start: nobody is served from there any more, so it takes nothing from anybody. Derived state
// that had ended at the damage is built anew.
func (p *Partition) dropDamageBelow(start int64) {
	if len(p.damage) > 0 {
		p.damage = damageFrom(p.damage, start)
		p.noteDamageChange()
	}
	if len(p.damage) == 0 && p.derivedPartial {
		p.derivedPartial, p.derivedStale, p.rebuild = false, true, nil
	}
}

// forget drops damage from the offset to on: it is the log's no more.
func (p *Partition) dropDamageFrom(to int64) {
	if n := len(p.damage); n == 0 || p.damage[n-1].To <= to {
		return
	}
	var left []Damage
	for _, d := range p.damage {
		if d.To = min(d.To, to); d.From < d.To {
			left = append(left, d)
		}
	}
	p.damage = left
	p.noteDamageChange()
}

// above is what of the damage lies at or above start.
func damageFrom(damage []Damage, start int64) (left []Damage) {
	for _, d := range damage {
		if d.To > start {
			d.From = max(d.From, start)
			left = append(left, d)
		}
	}
	return left
}
