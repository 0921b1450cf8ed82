package journal

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// A new chunk's space is reserved but not written. The first write to such a block also changes the file system's
// metadata, which costs more than a small frame does. So the write of a small frame continues with zeros, and the
// frames after it find blocks that were written before (docs/internals/design/storage.md#the-journal):
//
//	[ frame | frame | frame 0 0 0 0 0 0 0 0 | reserved ...          ]
//	                |<-- Config.FillBytes ->|

// A frame is small if this many fit in Config.FillBytes, or if it has no more than minFillLimit bytes.
const (
	framesPerFill = 32
	minFillLimit  = 2 * event.BlockSize
)

// writeSize returns how many bytes to write for a frame at the given bytes of a chunk, and records them as written.
func (j *Journal) writeSize(number int64, at Span) int64 {
	c, size := j.eraser.contentOf(number), at.To-at.From
	limit := int64(max(j.cfg.FillBytes/framesPerFill, minFillLimit))
	if at.To > c.written && max(size, int64(j.avgBody)) <= limit && !j.prepare.retaining {
		size = max(size, min(int64(j.cfg.FillBytes), j.cfg.ChunkSize-at.From))
	}
	c.written = max(c.written, at.From+size)
	return size
}

// withZeros returns a copy of frame, extended to size bytes, and its memory. The caller owns one reference.
func (j *Journal) withZeros(frame []byte, size int64, out *event.Buf) ([]byte, *event.Buffer) {
	out.Hit("journal/filled")
	memory := j.cfg.Alloc(int(size))
	data := memory.Bytes[:size]
	clear(data[copy(data, frame):])
	return data, memory
}

// checkNoOverlap checks J-13 for a frame at the given offset of a chunk.
func (j *Journal) checkNoOverlap(number, offset int64) {
	for i := range j.inFlight {
		if f := &j.inFlight[i]; !f.done && f.chunk == number && offset < f.offset+f.size {
			invariant.Violated("J-13: a frame at offset %d of chunk %d overlaps the write of frame %d up to %d",
				offset, number, f.seq, f.offset+f.size)
		}
	}
}
