package store

import (
	"bytes"

	"github.com/highwater-log/highwater/core/event"
)

// The last block of an active segment is in memory as long as it is not full, and walks take it from there. In a quiet log it stays so for months, with the
// newest records, and the next start has nothing but the file. So the search for rot holds the one against the other, and what differs is written again:
//
//	file     [ . . . . . . . | . x . ]
//	head                     [ . . . ] --> journal (WAL4) --> file

// scrubHead reads the last block of f, if a walk has not.
func (sc *scrubber) scrubPartialBlock(p *Partition, f *segmentFile, out *event.Buf) {
	size, head, generation := f.size, f.head, p.log.Generation()
	unchanged := func() bool {
		return sc.state == Ready && !p.deleted && p.log.Generation() == generation && p.active() == f && f.size == size && f.isFullyWritten()
	}
	if sc.cfg.ScrubSparesHeads || !unchanged() || f.readableEnd() == size || int64(len(head)) != size-floorBlock(size) {
		return
	}
	sc.reading = true
	end := sc.segments.beginOp(p, f)
	valid := func(block []byte) bool { return bytes.Equal(block, head) }
	sc.disk.readVerified(sc.path(p, event.FileSegment, f.base), floorBlock(size), size, valid, func(block []byte, _ string, out *event.Buf) {
		sc.reading = false
		if end(out); valid(block) || !unchanged() || sc.writer.capacity() <= 0 { // an append writes the block anyway
			return
		}
		out.Hit("store/head-rewritten")
		sc.stats.Found++
		sc.writer.stagePartialBlock(p, f, out)
		f.headSuspect = true
	}, out)
}
