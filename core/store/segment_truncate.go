package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// The last block of a segment may end in garbage: truncated batches, or a write interrupted by a crash. Truncating
// the file inside that block rewrites it, and a power loss could then destroy the whole block. The file is therefore
// first truncated at the block boundary, and to its exact size only once the journal holds the valid bytes (WAL4):
//
//	truncated at the block boundary   [ . . . . . . . | . . . x x x ]     no block is rewritten
//	prefix journaled, exact size      [ . . . . . . . | . . . ]           recovery can restore the block

// prepareExactTruncate journals the valid bytes of the last block of f. If they are not in memory, it reads them for
// the next call.
func (sw *segmentWriter) prepareExactTruncate(p *Partition, f *segmentFile, out *event.Buf) {
	size, from := f.Size(), floorBlock(f.Size())
	if int64(len(f.Partial())) == size-from {
		if mutant.Enabled(mutant.TruncationUnjournaled) {
			f.ForgetGarbage()
			sw.enqueue(p)
			return
		}
		out.Hit("store/leftover-journalled")
		sw.writer.stagePartialBlock(p, f, out)
		f.ForgetGarbage()
		return
	}
	resets, end := f.Resets(), sw.beginOp(p, f)
	sw.disk.read(sw.path(p, event.FileSegment, f.base), from, size, func(data []byte, _ error, out *event.Buf) {
		switch {
		case f.Resets() != resets || f.Size() != size:
		case int64(len(data)) == size-from:
			f.LoadPartial(data)
		default:
			f.ForgetGarbage() // A later read will report the damage.
			f.exact = false
		}
		end(out)
	}, out)
}

// stagePartialBlock journals f.Partial(), and has the segment writer revisit f once the entry is proven.
func (lw *logWriter) stagePartialBlock(p *Partition, f *segmentFile, out *event.Buf) {
	lw.direct.closeRun(p, out)
	e := journal.Entry{Kind: journal.EntryPrefix, Base: f.base, Pos: floorBlock(f.Size())}
	seq, _, _ := lw.stage(p, e, f.Partial())
	f.prefixSeq, f.guardSeq = seq, seq
	lw.unproven = append(lw.unproven, frameWaiter{seq: seq, p: p})
}

// needsExactTruncate reports whether f has trailing garbage to remove once it is fully written.
func (sw *segmentWriter) needsExactTruncate(f *segmentFile) bool {
	return f.HasGarbage() && (f.exact || sw.stopRequested) && f.exists
}

// prepareStop schedules the removal of trailing garbage, so that a clean stop leaves only batches in segment files.
// It reports whether the stop may proceed. On a full file system it does not wait.
func (sw *segmentWriter) prepareStop() bool {
	ready := true
	for _, p := range sw.parts.live {
		for _, f := range p.busy {
			if sw.needsExactTruncate(f) {
				f.RequestAll()
				sw.enqueue(p)
			}
			ready = ready && !sw.needsExactTruncate(f) && !f.Unresolved()
		}
	}
	return ready || sw.disk.isFull()
}
