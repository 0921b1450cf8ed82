package store

import (
	"bytes"

	"github.com/highwater-log/highwater/core/event"
)

// Cursors read the partial last block of an active segment from memory. In an idle log, the copy on disk could go
// unchecked for months, yet a restart depends on it. The scrubber therefore compares the two and rewrites the block
// if they differ:
//
//	file     [ . . . . . . . | . x . ]
//	head                     [ . . . ] --> journal (WAL4) --> file

// scrubPartialBlock checks the last block of f, unless the cursor has read it from disk.
func (sc *scrubber) scrubPartialBlock(p *Partition, f *segmentFile, out *event.Buf) {
	size, head, generation := f.Size(), f.Head(), p.log.Generation()
	unchanged := func() bool {
		return sc.state == Ready && !p.deleted && p.log.Generation() == generation && p.active() == f &&
			f.Size() == size && f.isFullyWritten()
	}
	if !unchanged() || f.readableEnd() == size || int64(len(head)) != size-floorBlock(size) {
		return
	}
	sc.reading = true
	end := sc.segments.beginOp(p, f)
	valid := func(block []byte) bool { return bytes.Equal(block, head) }
	file := sc.path(p, event.FileSegment, f.base)
	sc.disk.readVerified(file, floorBlock(size), size, valid, func(block []byte, reason string, out *event.Buf) {
		sc.reading = false
		// If the segment has changed, the append rewrites the block anyway.
		end(out)
		if valid(block) || reason == readPrevented || !unchanged() || sc.writer.capacity() <= 0 {
			return
		}
		out.Hit("store/head-rewritten")
		sc.stats.Found++
		sc.writer.stagePartialBlock(p, f, out)
		f.SuspectHead()
	}, out)
}
