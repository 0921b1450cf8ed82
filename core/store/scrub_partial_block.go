package store

import (
	"bytes"
	"errors"

	"github.com/highwater-log/highwater/core/event"
)

// Cursors read the partial last block of an active segment from memory. In an idle log, the copy on disk could go
// unchecked for months, yet a restart depends on it. The scrubber therefore compares the two and rewrites the block
// if they differ:
//
//	file     [ . . . . . . . | . x . ]
//	memory                   [ . . . ] --> journal (WAL4) --> file

// scrubPartialBlock checks the last block of f, unless the cursor has read it from disk.
func (sc *scrubber) scrubPartialBlock(p *Partition, f *segmentFile, out *event.Buf) {
	size, partial, generation := f.Size(), f.Partial(), p.log.Generation()
	unchanged := func() bool {
		return sc.state == Ready && !p.deleted && p.log.Generation() == generation && p.active() == f &&
			f.Size() == size && f.isFullyWritten()
	}
	if !unchanged() || f.readableEnd() == size || int64(len(partial)) != size-floorBlock(size) {
		return
	}
	sc.reading = true
	end := sc.segments.beginOp(p, f)
	valid := func(block []byte) bool { return bytes.Equal(block, partial) }
	file := sc.path(p, event.FileSegment, f.base)
	sc.disk.readVerified(file, floorBlock(size), size, valid, func(block []byte, err error, out *event.Buf) {
		sc.reading = false
		// If the segment has changed, the append rewrites the block anyway.
		end(out)
		if valid(block) || errors.Is(err, errPrevented) || !unchanged() || sc.writer.capacity() <= 0 {
			return
		}
		out.Hit("store/head-rewritten")
		sc.stats.Found++
		sc.writer.stagePartialBlock(p, f, out)
		f.SuspectPartial()
	}, out)
}
