package journal

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// A truncated chunk file could be mistaken for the end of the journal. However, chunks reach full size in number
// order, and the superblock records each one before it holds an acknowledged frame (RegisterChunks). Only the chunk
// being prepared can legitimately be short:
//
//	[ 0: frames ][ 1: frames ][ 2: free ][ 3: being prepared, any size ]
//	 \__________ registered ___________/
//
// Bytes missing from any other chunk are treated as unreadable.

// padShortChunks extends truncated chunks to full size. reason describes the first such chunk, or is empty if there
// is none.
func padShortChunks(super *Superblock, chunks []ChunkImage) (padded []ChunkImage, reason string) {
	size := min(super.ChunkSize, maxChunkSize)
	short := func(c ChunkImage) bool { return int64(len(c.Data)) < size }
	if !slices.ContainsFunc(chunks, short) {
		return chunks, ""
	}
	padded = slices.Clone(chunks)
	for i := range padded {
		if short(padded[i]) {
			padded[i].pad(size)
		}
	}
	prepared := super.Chunks
	for _, f := range Scan(super.Secret, padded) { // padding also reveals a frame whose payload was truncated
		if f.Incarnation == super.Incarnation {
			prepared = max(prepared, f.Chunk+1)
		}
	}
	first := prepared
	for i, c := range chunks {
		switch {
		case !short(c):
		case c.Number >= prepared:
			padded[i] = c
		case c.Number < first:
			first, reason = c.Number, fmt.Sprintf("journal chunk %d has %d of %d bytes", c.Number, len(c.Data), size)
		}
	}
	return padded, reason
}

// pad extends c to size bytes, and marks everything after its last whole block as unreadable.
func (c *ChunkImage) pad(size int64) {
	end := int64(len(c.Data)) &^ (event.BlockSize - 1)
	data := make([]byte, size)
	copy(data, c.Data[:end])
	c.Data, c.Unreadable = data, append(slices.Clone(c.Unreadable), Span{From: end, To: size})
}
