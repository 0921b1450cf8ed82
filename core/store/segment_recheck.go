package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// rechecker reads damaged segments again, because the cause may have been in the path to the disk. It ends the damage
// of a segment whose batches are all valid and lead to its running checksum. A failed check changes nothing.
//
// A round visits each damaged partition, with one read in flight. Recovery makes the first round, and later ones follow
// with backoff for as long as there is damage.
type rechecker struct {
	*env
	disk    *diskIO
	parts   *partitionSet
	reader  *logReader
	patcher *patcher

	begun     bool       // recovery has begun its round
	seen      uint64     // partitionSet.damageChanges when a round was last scheduled for it
	dueAt     event.Time // of the next round; 0 for none
	delay     event.Time
	unvisited []*Partition
	reading   bool
}

// maxRecheckDelay limits the backoff between rounds.
const maxRecheckDelay = 300 * event.Second

func (rc *rechecker) isEnabled() bool {
	return rc.cfg.RecheckAfter > 0 && rc.state == Ready && !rc.stopRequested
}

func (rc *rechecker) nextDeadline() event.Time {
	switch {
	case rc.reading || !rc.isEnabled():
	case rc.dueAt != 0:
		return rc.dueAt
	case rc.seen != rc.parts.damageChanges:
		return rc.now // The next step schedules a round.
	}
	return event.Never
}

// advanceFirstRound reports whether the round of recovery has ended.
func (rc *rechecker) advanceFirstRound(out *event.Buf) bool {
	if !rc.begun && rc.cfg.RecheckAfter > 0 {
		rc.begun = true
		rc.beginRound()
	}
	rc.continueRound(out)
	return !rc.reading
}

// advance schedules, begins or continues a round of a running store.
func (rc *rechecker) advance(out *event.Buf) {
	if !rc.isEnabled() {
		return
	}
	rc.continueRound(out)
	switch {
	case rc.reading:
	case rc.dueAt != 0 && rc.now >= rc.dueAt:
		rc.beginRound()
		rc.dueAt = 0
		if len(rc.unvisited) > 0 {
			rc.delay = min(2*rc.delay, maxRecheckDelay)
			rc.dueAt = rc.now + rc.delay
		}
		rc.continueRound(out)
	case rc.dueAt == 0 && rc.seen != rc.parts.damageChanges:
		// A repair from another replica gets a head start, because it also rewrites a weak sector.
		rc.seen, rc.delay = rc.parts.damageChanges, 4*rc.cfg.RecheckAfter
		rc.dueAt = rc.now + rc.delay
	}
}

func (rc *rechecker) beginRound() {
	for _, p := range rc.parts.live {
		if len(p.damage) > 0 {
			rc.unvisited = append(rc.unvisited, p)
		}
	}
}

func (rc *rechecker) continueRound(out *event.Buf) {
	for len(rc.unvisited) > 0 && !rc.reading {
		p := rc.unvisited[0]
		rc.unvisited = rc.unvisited[1:]
		switch f := p.recheckableFile(); {
		case f == nil:
		case !f.exists || f.Length() < f.Written():
			rc.findSegment(p, f, out)
		default:
			rc.checkSegment(p, f, out)
		}
	}
}

// recheckableFile returns the file that has the first damaged range of p, or nil if none has it or can be read now.
func (p *Partition) recheckableFile() *segmentFile {
	if p.deleted || len(p.damage) == 0 || p.hasDeletedDamage() || p.patch != nil && p.patch.busy {
		return nil
	}
	i := p.log.Find(p.intactEnd())
	f, g := p.files[i], &p.log.Segments()[i]
	if p.damage[0].From < g.Base || p.damage[0].To > g.End || g.ChecksumAt(f.Size()) == 0 ||
		!f.exists && f.Written() == 0 || f.busy || f.Unresolved() {
		return nil
	}
	return f
}

// findSegment looks for f, which recovery found missing or too short. If it is back, an early round verifies it.
func (rc *rechecker) findSegment(p *Partition, f *segmentFile, out *event.Buf) {
	if rc.state != Ready {
		return // Recovery has just listed the directory.
	}
	rc.reading = true
	generation, length := p.log.Generation(), f.Length()
	out.ListDir(rc.disk.register(func(ev *event.Event, out *event.Buf) {
		rc.reading = false
		if ev.Status != event.StatusOK || !rc.isEnabled() || p.recheckableFile() != f ||
			p.log.Generation() != generation || f.Length() != length {
			return
		}
		name := rc.pathOf(p, event.FileSegment, f)
		i := slices.IndexFunc(ev.Files, func(info event.FileInfo) bool { return info.File == name })
		if i < 0 || ev.Files[i].Size < f.Written() {
			return
		}
		p.hasDir = true
		f.exists = true
		f.SetLength(ev.Files[i].Size)
		if !f.indexed && !f.savingIndex { // An index of unknown age may have returned with it.
			f.staleIndex = true
		}
		p.markBusy(f)
		rc.patcher.segments.enqueue(p)
		rc.delay = rc.cfg.RecheckAfter
		rc.dueAt = rc.now + rc.delay
	}), rc.path(p, event.DirPartition, 0))
}

// checkSegment verifies f. If recovery has put zeros in place of its partial last block, that is read first. The
// checksum of the block is of no use then, because a later checkpoint has that of the zeros.
func (rc *rechecker) checkSegment(p *Partition, f *segmentFile, out *event.Buf) {
	rc.reading = true
	generation, written, size := p.log.Generation(), f.Written(), f.Size()
	unchanged := func() bool {
		return p.recheckableFile() == f && p.log.Generation() == generation &&
			f.Written() == written && f.Size() == size
	}
	if len(f.Partial()) == 0 || !format.AllZero(f.Partial()) || f.PartialSuspect() {
		rc.scan(p, f, nil, unchanged, out)
		return
	}
	rc.reader.pin(f)
	file, from := rc.path(p, event.FileSegment, f.base), floorBlock(written)
	rc.disk.readInto(nil, file, from, from+event.BlockSize, func(block []byte, _ error, out *event.Buf) {
		rc.reader.unpin(p, f)
		if !unchanged() || len(block) < len(f.Partial()) {
			rc.reading = false
			return
		}
		rc.scan(p, f, slices.Clone(block), unchanged, out)
	}, out)
}

// scan reads f to its end. It loads no index, whose rebuild could record more damage. lastBlock may be nil.
func (rc *rechecker) scan(p *Partition, f *segmentFile, lastBlock []byte, unchanged func() bool, out *event.Buf) {
	_, pos := p.log.Locate(p.intactEnd())
	if _, _, hinted := p.cursorStart(f.base, pos); hinted || lastBlock != nil || p.damage[0].Kept {
		pos = 0
	}
	c := rc.reader.newCursor(p, f.base, pos)
	c.singleSegment, c.ignoreMarks, c.headersOnly, c.yields = true, true, true, true
	if f.isFullyWritten() {
		c.diskEnd = f.Size()
	}
	if lastBlock != nil {
		c.partial = lastBlock[:len(f.Partial())]
	}
	from, valid := c.offset, true
	c.visit = func(b record.Batch, _, _ int64) bool {
		valid = b.NextOffset() <= p.log.Start() || record.Verify(b) == nil
		return valid && !rc.stopRequested
	}
	c.done = func(err error, out *event.Buf) {
		rc.reading = false
		if err != nil || !valid || rc.state == ReadOnly || rc.stopRequested || !unchanged() {
			return
		}
		if g := p.segment(f); c.offset != g.End || c.checksum != g.ChecksumAt(f.Size()) || p.damage[0].From < from {
			return
		}
		rc.patcher.ckpt.captureBeforeChange(p)
		if lastBlock != nil {
			f.LoadPartial(c.partial)
			f.ExamineGarbage(lastBlock[len(c.partial):])
		}
		rc.endDamage(p, f, out)
	}
	c.run(out)
}

// endDamage forgets the damage that ends in f, and queues p for its next damaged segment.
func (rc *rechecker) endDamage(p *Partition, f *segmentFile, out *event.Buf) {
	out.Hit("store/damage-ended")
	first, end, pt := p.damage[0], p.segment(f).End, rc.patcher
	p.damage = slices.DeleteFunc(slices.Clone(p.damage), func(d Damage) bool { return d.To <= end })
	p.dropDamageBelow(p.log.Start())
	p.noteDamageChange()
	p.patch = nil
	f.unindexed = false
	rc.unvisited = append(rc.unvisited, p)
	if rc.state != Ready {
		return // The remaining steps of recovery do the rest.
	}
	if rc.cfg.Machine != event.MetadataManager { // Its owner never calls TakePatched.
		pt.completed = append(pt.completed, Patched{TP: p.tp, Damage: first, Intact: true})
	}
	pt.ckpt.markDirty()
	pt.segments.enqueue(p)
	rc.reader.rebuildDerived(p, out)
}
