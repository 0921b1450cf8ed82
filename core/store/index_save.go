package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
)

// When an index file is written: whole, once its segment is sealed and in its file; before that, of what is in the file, with a
// checkpoint behind which the segment has grown by a share of its size, and when the store stops. So a restart finds all of
// the index but the end, and the first who needs that walks over a share at most.
//
//	segment  [ 0 ............................ written ....... size )
//	file     [ 0 ............. covers )                              in place, again and again
//	                                  |<--- a share --->|            due
//
// Beside a segment's own operations, because nobody waits for it but the end of a clean stop. It is never synced for its own
// sake: torn, its checksum fails.
//
// Why it never speaks of other batches than those that are there, although the numbers in it are those of a segment that has
// grown since: it speaks of bytes that the journal had durably, which nothing but a truncation takes back. A truncation
// has it removed before the segment goes on. Until a checkpoint makes that durable, and speaks of the truncation, the journal
// has the record (WAL5), and a recovery that replays it believes no index file of that segment; nor one of a segment that its
// checkpoint does not know.

// indexShare is the part of Config.SegmentBytes by which a segment may outgrow its index file: an eighth. Seven times in
// its life it is written too early then, which costs three times its final size.
const indexSavesPerSegment = 8

// outdate says that an index file which is there, or on its way, does not speak of what will be in the segment.
func (f *segmentFile) invalidateIndex() {
	f.indexDue, f.unindexed = false, false
	if mutant.Enabled(mutant.IndexOutlivesCut) {
		return
	}
	f.staleIndex = f.staleIndex || f.indexed || f.savingIndex
	f.indexed, f.indexedBytes = false, 0
}

// speaks reports whether an index file that recovery finds speaks of the bytes of f: they were there at the checkpoint, and no
// frame behind it has taken any of them back.
func (f *segmentFile) canTrustIndex() bool {
	if mutant.Enabled(mutant.IndexOutlivesCut) {
		return f.checkpointed
	}
	return f.checkpointed && f.guardSeq == 0
}

// wantsIndex reports whether the index file is to be written.
func (f *segmentFile) wantsIndex() bool {
	if f.unindexed || f.size == 0 || f.written < f.size && f.sealed {
		return false
	}
	return f.indexDue || f.sealed && (!f.indexed || f.indexedBytes < f.size)
}

// indexWorth is how much of a segment, in Config.IndexInterval, a stop does not leave without: what is less, a read finds.
const minUnindexedIntervals = 16

// outgrown reports whether so much of f is behind its index file that another one is worth its bytes.
func (ix *indexer) isOutgrown(f *segmentFile) bool {
	share := minUnindexedIntervals * ix.cfg.IndexInterval
	if !ix.ckpt.isFinal() {
		share = max(share, ix.cfg.SegmentBytes/indexSavesPerSegment)
	}
	covers := f.indexedBytes
	if !f.indexed {
		covers = 0
	}
	return f.size-covers > share
}

// aimIndex has the index file of an active segment written along with a checkpoint, if something was learned since a start.
func (ix *indexer) scheduleSave(p *Partition, f *segmentFile) {
	if !f.sealed && ix.state != Opening && ix.isOutgrown(f) && p.segment(f).Index.From < f.size {
		f.indexDue = true
		ix.segments.enqueue(p)
	}
}

// driveIndex orders what the index file of f needs.
func (ix *indexer) advance(p *Partition, f *segmentFile, out *event.Buf) {
	if !f.wantsIndex() || !f.reachedTarget() || f.savingIndex || f.indexing || f.unresolved || !ix.hard.isProven(f.guardSeq) {
		return
	}
	if p.segment(f).Index.From == 0 {
		ix.save(p, f, out)
		return
	}
	ix.load(p, f, out)
}

// missIndex decides what becomes of an index that its file does not know, but for x. Without anybody who waits, a sealed segment
// waits for one; an active one is walked while that is cheap, so that what a restart has to walk does not grow with each.
func (ix *indexer) handleIncomplete(p *Partition, f *segmentFile, x log.Index, out *event.Buf) {
	if len(f.indexWaiters) > 0 {
		ix.rebuild(p, f, x, out)
		return
	}
	known := int64(0)
	if f.indexed {
		known = f.indexedBytes
	}
	cheap := p.segment(f).Index.From-known <= 2*ix.cfg.SegmentBytes/indexSavesPerSegment
	switch {
	case !f.sealed && !ix.isOutgrown(f): // the file had more than was known of it
		f.indexDue = false
	case !f.sealed && cheap && ix.state == Ready:
		ix.rebuild(p, f, x, out)
		return
	default:
		f.indexDue, f.unindexed = false, true
	}
	ix.finishLoad(p, f, cursorDone, out)
}

// saveIndex writes the index file of what is in f's segment.
func (ix *indexer) save(p *Partition, f *segmentFile, out *event.Buf) {
	f.indexDue = false
	part := p.segment(f).Below(f.written)
	if mutant.Enabled(mutant.IndexOfUnflushed) {
		part = *p.segment(f)
	}
	if f.indexed && part.Size <= f.indexedBytes || part.Size == 0 {
		return
	}
	durable := part.Size <= f.durable
	if mutant.Enabled(mutant.IndexOfUnflushed) {
		durable = true
	}
	if !durable {
		invariant.Violated("S-18: the index file of segment %d of %s-%d speaks of %d bytes, durable are %d",
			f.base, p.tp.Topic, p.tp.Partition, part.Size, f.durable)
	}
	if !f.sealed {
		out.Hit("store/index-early")
	}
	file := ix.path(p, event.FileIndex, f.base)
	content := Wrap(MagicIndex, encodeIndex(p.tp, &part))
	f.savingIndex = true
	ix.segments.addInFlight(1)
	saved := func(covers int64, out *event.Buf) {
		f.savingIndex = false
		ix.segments.addInFlight(-1)
		if !f.staleIndex { // a truncation came meanwhile
			f.indexed, f.indexedBytes = true, covers
		}
		ix.segments.enqueue(p)
	}
	ix.disk.create(file, func(out *event.Buf) {
		if ix.parts.isObsolete(file) { // it found no room, and may not be there
			saved(0, out)
			return
		}
		ix.disk.writePadded(file, 0, content, false, func(out *event.Buf) { saved(part.Size, out) }, out)
	}, out)
}

// dropIndex removes an index file that a truncation has made wrong.
func (ix *indexer) removeStale(p *Partition, f *segmentFile, out *event.Buf) {
	end := ix.segments.beginOp(p, f)
	ix.disk.remove(ix.path(p, event.FileIndex, f.base), func(out *event.Buf) {
		f.staleIndex = false
		end(out)
		ix.ckpt.noteFileProgress(p, f)
	}, out)
}
