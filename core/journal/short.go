package journal

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// A file that was cut ends where its frames end: it looks like a log that ended there. But chunks are made whole in the order of
// their numbers, and the superblock counts each of them before a frame goes there that anybody is told of (Count). So one file at most
// is legitimately short for an incarnation, the next:
//
//	chunk     [ 0: frames ][ 1: frames ][ 2: free ][ 3: on its way, of any size ]
//	           \_________ counted _______________/
//
// What any other one lacks is taken for bytes that the disk refuses to give.

// lengthened gives the chunks that were cut their length back, and says what the first one lacks; "" where none was cut.
func lengthened(super *Superblock, chunks []ChunkImage) (whole []ChunkImage, reason string) {
	size := min(super.ChunkSize, maxChunkSize)
	short := func(c ChunkImage) bool { return int64(len(c.Data)) < size }
	if !slices.ContainsFunc(chunks, short) {
		return chunks, ""
	}
	whole = slices.Clone(chunks)
	for i := range whole {
		if short(whole[i]) {
			whole[i].lengthen(size)
		}
	}
	prepared := super.Chunks
	for _, f := range Scan(super.Secret, whole) { // also the frame whose payload was cut
		if f.Incarnation == super.Incarnation {
			prepared = max(prepared, f.Chunk+1)
		}
	}
	first := prepared
	for i, c := range chunks {
		switch {
		case !short(c):
		case c.Number >= prepared:
			whole[i] = c
		case c.Number < first:
			first, reason = c.Number, fmt.Sprintf("journal chunk %d has %d of %d bytes", c.Number, len(c.Data), size)
		}
	}
	return whole, reason
}

// lengthen makes c size bytes long. What is new, and a partial block before it, could not be read.
func (c *ChunkImage) lengthen(size int64) {
	end := int64(len(c.Data)) &^ (event.BlockSize - 1)
	data := make([]byte, size)
	copy(data, c.Data[:end])
	c.Data, c.Unread = data, append(slices.Clone(c.Unread), Span{From: end, To: size})
}
