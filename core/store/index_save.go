package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// A complete index file is written once its segment is sealed and fully written. For an active segment, a partial
// index is written at a checkpoint if the segment has grown enough, and on a clean stop. After a restart, only the
// end of the segment has to be scanned.
//
//	segment  [ 0 ............................ written ....... size )
//	index    [ 0 ....... indexedBytes )                              overwritten in place
//	                                  |<-- threshold -->|            next save is due
//
// Index writes run concurrently with segment operations, and only a clean stop waits for them. They are not synced; a
// torn file fails its checksum.
//
// A partial index stays correct as the segment grows, because it covers only durable bytes, which only a truncation
// can replace. A truncation removes the index file before the segment is written again. Until a checkpoint makes the
// removal durable, the truncate entry remains in the journal (WAL5), and a recovery that replays it uses only the
// entries below it (index_reuse.go). Recovery ignores the index files of segments that are not in the checkpoint.

// indexSavesPerSegment sets the growth threshold to an eighth of Config.SegmentBytes. The seven partial saves
// together write about three times the size of the final index.
const indexSavesPerSegment = 8

// invalidateIndex marks any existing or in-flight index file as stale.
func (f *segmentFile) invalidateIndex() {
	f.indexDue, f.unindexed = false, false
	if mutant.Enabled(mutant.IndexSurvivesTruncation) {
		return
	}
	f.staleIndex = f.staleIndex || f.indexed || f.savingIndex
	f.indexed, f.indexedBytes = false, 0
}

// canTrustIndex reports whether recovery may use the index file of f: the segment is in the checkpoint and has not
// been truncated since.
func (f *segmentFile) canTrustIndex() bool {
	if mutant.Enabled(mutant.IndexSurvivesTruncation) {
		return true
	}
	return f.Written() > 0 && f.guardSeq == 0
}

// wantsIndex reports whether the index file needs to be written.
func (f *segmentFile) wantsIndex() bool {
	if f.unindexed || f.Size() == 0 || f.Written() < f.Size() && f.sealed {
		return false
	}
	return f.indexDue || f.sealed && (!f.indexed || f.indexedBytes < f.Size())
}

// minUnindexedIntervals is the smallest growth, in units of Config.IndexInterval, that justifies saving an index.
// Less than that is cheap to scan.
const minUnindexedIntervals = 16

// isOutgrown reports whether f has grown enough since its index was saved to justify saving it again.
func (ix *indexer) isOutgrown(f *segmentFile) bool {
	share := minUnindexedIntervals * ix.cfg.IndexInterval
	if !ix.ckpt.final {
		share = max(share, ix.cfg.SegmentBytes/indexSavesPerSegment)
	}
	covers := f.indexedBytes
	if !f.indexed {
		covers = 0
	}
	return f.Size()-covers > share
}

// scheduleSave schedules an index save along with a checkpoint, if f is active, has outgrown its index file, and has
// index data in memory.
func (ix *indexer) scheduleSave(p *Partition, f *segmentFile) {
	if !f.sealed && ix.state != Opening && ix.isOutgrown(f) && p.segment(f).Index.From < f.Size() {
		f.indexDue = true
		ix.segments.enqueue(p)
	}
}

// advance saves the index of f if that is due, first loading any part that is not in memory.
func (ix *indexer) advance(p *Partition, f *segmentFile, out *event.Buf) {
	if f.sealed && f.unindexed {
		ix.cache.admit(p, f)
	}
	if !f.wantsIndex() || !f.reachedTarget() || f.savingIndex || f.indexing || f.Unresolved() ||
		!ix.hard.isProven(f.guardSeq) || ix.state == Opening {
		return
	}
	if p.segment(f).Index.From == 0 {
		ix.save(p, f, out)
		return
	}
	ix.load(p, f, out)
}

// handleIncomplete decides whether to scan f when its index file provided only x. It always scans for a waiting
// reader. Otherwise it scans only an active segment, and only if that is cheap, so that the unindexed part does not
// grow with each restart.
func (ix *indexer) handleIncomplete(p *Partition, f *segmentFile, x log.Index, out *event.Buf) {
	if len(f.indexWaiters) > 0 {
		ix.scan(p, f, x, 1, out)
		return
	}
	known := int64(0)
	if f.indexed {
		known = f.indexedBytes
	}
	cheap := p.segment(f).Index.From-known <= 2*ix.cfg.SegmentBytes/indexSavesPerSegment
	switch {
	case !f.sealed && !ix.isOutgrown(f): // the index file covers more than was assumed
		f.indexDue = false
	case !f.sealed && cheap && ix.state == Ready:
		ix.scan(p, f, x, 1, out)
		return
	default:
		f.indexDue, f.unindexed = false, true
	}
	ix.finishLoad(p, f, nil, out)
}

// save writes an index file for the written part of f.
func (ix *indexer) save(p *Partition, f *segmentFile, out *event.Buf) {
	f.indexDue = false
	part := p.segment(f).Prefix(f.Written())
	if mutant.Enabled(mutant.IndexOfUnflushed) {
		part = *p.segment(f)
	}
	if f.indexed && part.Size <= f.indexedBytes || part.Size == 0 {
		return
	}
	durable := part.Size <= f.Durable()
	if mutant.Enabled(mutant.IndexOfUnflushed) {
		durable = true
	}
	if !durable {
		invariant.Violated("S-18: index of segment %d of %s-%d covers %d bytes, but only %d are durable",
			f.base, p.tp.Topic, p.tp.Partition, part.Size, f.Durable())
	}
	if !f.sealed {
		out.Hit("store/index-early")
	}
	file := ix.path(p, event.FileIndex, f.base)
	content := format.Wrap(format.MagicIndex, encodeIndex(p.tp, &part))
	f.savingIndex = true
	ix.segments.inFlight++
	saved := func(covers int64, out *event.Buf) {
		f.savingIndex = false
		ix.segments.inFlight--
		if !f.staleIndex { // unless a truncation has invalidated it meanwhile
			f.indexed, f.indexedBytes = true, covers
			ix.cache.admit(p, f)
		}
		ix.segments.enqueue(p)
	}
	ix.disk.create(file, func(out *event.Buf) {
		if ix.parts.isObsolete(file) { // the create may have been skipped on a full disk
			saved(0, out)
			return
		}
		ix.disk.writePadded(file, 0, content, false, func(out *event.Buf) { saved(part.Size, out) }, out)
	}, out)
}

// removeStale removes an index file that a truncation has invalidated, after loading its reusable entries.
func (ix *indexer) removeStale(p *Partition, f *segmentFile, out *event.Buf) {
	if f.hasReusableIndex() && p.segment(f).Index.From > 0 {
		if !f.indexing {
			ix.load(p, f, out)
		}
		return
	}
	f.reusableBelow = 0
	end := ix.segments.beginOp(p, f)
	ix.disk.remove(ix.path(p, event.FileIndex, f.base), func(out *event.Buf) {
		f.staleIndex = false
		end(out)
	}, out)
}
