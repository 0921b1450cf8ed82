package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
)

// A segment that ends in the middle of a block may have other bytes behind its end: of batches that were cut away, or that a crash had on their
// way. To cut the file there is to write that block anew with other content, and a power cut in the middle of it may take all of it. So the file is
// cut behind the block at first, and exactly only when the journal has what stays of it (WAL4):
//
//	size                      [ . . . . . . . | . . . x x x ]
//	cut behind the block      [ . . . . . . . | . . . x x x ]     nothing is written anew
//	prefix journalled, cut    [ . . . . . . . | . . . ]           a recovery writes the block again, if it must

// tidy has the journal keep what stays of the last block of f.
func (sw *segmentWriter) prepareExactTruncate(p *Partition, f *segmentFile, out *event.Buf) {
	size, from := f.size, floorBlock(f.size)
	if int64(len(f.head)) == size-from {
		out.Hit("store/leftover-journalled")
		sw.writer.stagePartialBlock(p, f, out)
		f.trailingGarbage = false
		return
	}
	resets, end := f.resets, sw.beginOp(p, f)
	sw.disk.read(sw.path(p, event.FileSegment, f.base), from, size, func(data []byte, _ string, out *event.Buf) {
		switch {
		case f.resets != resets || f.size != size:
		case int64(len(data)) == size-from:
			f.head = slices.Clone(data)
		default:
			f.trailingGarbage, f.exact = false, false // who reads it will say what is wrong with it
		}
		end(out)
	}, out)
}

// journalHead puts the last block of f into the journal, and has f looked at again when that is known to be durable.
func (lw *logWriter) stagePartialBlock(p *Partition, f *segmentFile, out *event.Buf) {
	lw.direct.closeRun(p, out)
	seq, _, _ := lw.stage(p, journal.Entry{Kind: journal.EntryPrefix, Base: f.base, Pos: floorBlock(f.size)}, f.head)
	f.prefixSeq, f.guardSeq = seq, seq
	lw.unproven = append(lw.unproven, frameWaiter{seq: seq, p: p})
}

// untidy reports whether f should be cut in the middle of a block that has something else behind it, as soon as it is written to its end.
func (sw *segmentWriter) needsExactTruncate(f *segmentFile) bool {
	return f.trailingGarbage && (f.exact || sw.stopRequested) && f.exists
}

// tidied reports whether a store that is asked to stop may, and has what is in the way seen to: its files shall hold batches only. On a full file
// system they keep what they have.
func (sw *segmentWriter) prepareStop() bool {
	tidy := true
	for _, p := range sw.parts.live {
		for _, f := range p.busy {
			if sw.needsExactTruncate(f) {
				f.target = max(f.target, f.size)
				sw.enqueue(p)
			}
			tidy = tidy && !sw.needsExactTruncate(f) && !f.unresolved
		}
	}
	return tidy || sw.disk.isFull()
}
