package store

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// A direct write to new blocks also commits the file system's journal, and one to blocks that were written before does
// not. So a partition that gets large batches keeps the files of some trimmed segments as spares, and renames one to
// become its next segment (docs/internals/design/storage.md#segments):
//
//	trim             roll                                  seal
//	-----> spare --------> active: [ new batches | stale ] -----> truncated to its size
//	         |                                      |
//	         +--- removed        truncated away ----+    at Config.EraseAfter, on a full disk, or at a stop
//
// Nothing records this. To recovery, a spare is a file that is not in the log, and stale bytes are beyond its end.

// ReuseConfig controls when a store keeps spare segments. With the zero value, or without Config.EraseAfter, it never
// does.
type ReuseConfig struct {
	SparePercent  int // most space that a partition's spares may take, relative to its log
	DirectPercent int // share of a partition's last two segments that direct writes must have added
}

// reuseState is the part of a segmentFile that concerns spares.
type reuseState struct {
	spare       bool       // the file is obsolete, and is kept for a later segment
	staleUntil  event.Time // when the removed records in the file must be erased; 0 if it has none
	eraseBy     event.Time // the same for a trim that has removed only its first records; 0 if there was none
	unexamined  bool       // recovery has found the file, and the eraser has yet to free its stale bytes
	directBytes int64      // bytes that direct writes have added
}

// chooseSpares decides which obsolete files of p to keep, after a trim has added the last dropped of them.
func (sw *segmentWriter) chooseSpares(p *Partition, dropped int) {
	if sw.cfg.Reuse.SparePercent == 0 || sw.cfg.EraseAfter == 0 {
		return
	}
	room := int64(0)
	hasSpace := !sw.disk.isFull() && !sw.disk.budget.low
	if sw.state == Ready && hasSpace && len(p.damage) == 0 && p.directPercent() >= sw.cfg.Reuse.DirectPercent {
		for _, f := range p.files {
			room += f.Size() * int64(sw.cfg.Reuse.SparePercent) / 100
		}
	}
	for i, f := range slices.Backward(p.obsolete) {
		if i >= len(p.obsolete)-dropped && f.exists && f.revision == 0 && len(f.Ranges()) == 0 {
			f.staleUntil = cmp.Or(f.eraseBy, sw.now+sw.cfg.EraseAfter)
			f.spare = f.staleUntil > sw.now && f.Length() <= room && sw.disk.budget.allows(f.Length())
			if f.spare {
				sw.disk.budget.allocate(f.Length())
			}
		}
		f.spare = f.spare && 0 < f.Length() && f.Length() <= room
		if f.spare {
			room -= f.Length()
			sw.hasSpares = true
		}
	}
}

// notePartialTrim gives the first segment of p a deadline if the log starts inside it, unless it has one. The segment
// may become a spare, but its first records must not stay longer for that.
func (p *Partition) notePartialTrim(eraseBy event.Time) {
	if f := p.files[0]; f.base < p.log.Start() && f.eraseBy == 0 {
		f.eraseBy = eraseBy
	}
}

// directPercent returns how much of the last two segments of p direct writes have added. Other batches are better
// retained in the journal's chunks, which a file's stale blocks would prevent.
func (p *Partition) directPercent() int {
	direct, all := int64(0), int64(0)
	for _, f := range p.files[max(len(p.files)-2, 0):] {
		direct += f.directBytes
		all += f.Size()
	}
	return int(100 * direct / max(all, 1))
}

// spareFor returns the spare to use for f, or nil if f should get a new file or needs none now.
func (sw *segmentWriter) spareFor(p *Partition, f *segmentFile) *segmentFile {
	if f.exists || !f.wantsDirect || f.exact || len(f.Ranges()) > 0 || f.createSeq >= sw.journal.Durable() {
		return nil
	}
	for _, spare := range p.obsolete {
		if spare.spare && spare.isIdle() && sw.hard.isProven(spare.guardSeq) {
			return spare
		}
	}
	return nil
}

// reuseSpare renames the file of spare to that of f. If the file system refuses, f gets a new file.
func (sw *segmentWriter) reuseSpare(p *Partition, f, spare *segmentFile, out *event.Buf) {
	from, to := sw.pathOf(p, event.FileSegment, spare), sw.pathOf(p, event.FileSegment, f)
	if p.fileNamed(from) != nil {
		invariant.Violated("S-27: reuse of %s, which is in the log", from.Path())
	}
	spare.spare = false
	spare.dirSynced = false
	endSpare, end := sw.beginOp(p, spare), sw.beginOp(p, f)
	renamed := func(ev *event.Event, out *event.Buf) {
		switch ev.Status {
		case event.StatusOK:
			out.Hit("store/segment-reused")
			f.exists, f.staleUntil = true, spare.staleUntil
			f.SetLength(spare.Length())
			spare.exists = false
			spare.SetLength(0)
			sw.noteReused(f)
		case event.StatusNoSpace, event.StatusNotFound:
		default:
			sw.disk.requireSuccess("rename", from, nil, nil)(ev, out)
			return
		}
		endSpare(out)
		end(out)
	}
	sw.disk.remove(sw.pathOf(p, event.FileIndex, spare), func(out *event.Buf) {
		out.RenameFile(sw.disk.register(renamed), from, to)
	}, out)
}

// noteReused covers the case that the spares were released, or their deadline passed, while f was being renamed.
func (sw *segmentWriter) noteReused(f *segmentFile) {
	sw.hasSpares = true
	f.excessBlocks = f.excessBlocks || f.staleUntil <= sw.now
}

// expireSpares frees the removed records that p has kept for reuse, if they are due at the given time. It reports
// whether any remain.
func (sw *segmentWriter) expireSpares(p *Partition, at event.Time) (remain bool) {
	for _, f := range p.obsolete {
		if f.spare && f.staleUntil <= at {
			f.spare = false
			sw.enqueue(p)
		}
		remain = remain || f.spare || f.busy && f.staleUntil > at
	}
	f := p.active()
	if mutant.Enabled(mutant.StaleBytesKept) {
		return remain
	}
	if f.staleUntil == 0 || f.Length() <= f.UsedLength() {
		return remain
	}
	if f.staleUntil > at {
		return true
	}
	f.staleUntil = 0
	f.excessBlocks = true
	sw.enqueue(p)
	return remain
}

// releaseSpares frees all space that is kept for reuse.
func (sw *segmentWriter) releaseSpares(out *event.Buf) {
	if mutant.Enabled(mutant.SparesKeptWhenFull) {
		return
	}
	out.Hit("store/spares-released")
	sw.hasSpares = false
	for _, p := range sw.parts.live {
		sw.expireSpares(p, event.Never)
	}
}

// SetLowSpace says whether the disk is so full that data may soon be purged or moved. The store then frees its spares,
// keeps no new ones, and preallocates less.
func (s *Store) SetLowSpace(low bool, out *event.Buf) {
	s.disk.budget.low = low
	if low && s.segments.hasSpares && s.State() == Ready {
		s.segments.releaseSpares(out)
	}
}

// SpareBytes returns the disk space that is kept for reuse.
func (s *Store) SpareBytes() (n int64) {
	if !s.segments.hasSpares {
		return 0
	}
	for _, p := range s.Partitions() {
		for _, f := range p.obsolete {
			if f.spare {
				n += f.Length()
			}
		}
		if f := p.active(); f.staleUntil != 0 {
			n += max(f.Length()-f.UsedLength(), 0)
		}
	}
	return n
}
