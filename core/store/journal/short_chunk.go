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
// Bytes missing from any other chunk are treated as unreadable, and are a loss even if the journal appears to end
// before them: it also appears to end at a corrupt frame header if the later frames are gone.

// padShortChunks extends truncated chunks to full size. missing is what the first such chunk lacks, or nil if there
// is none.
func padShortChunks(super *Superblock, chunks []ChunkImage) (padded []ChunkImage, missing *Hole) {
	size := min(super.ChunkSize, maxChunkSize)
	short := func(c ChunkImage) bool { return int64(len(c.Data)) < size }
	if !slices.ContainsFunc(chunks, short) {
		return chunks, nil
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
	for i, c := range chunks {
		switch {
		case !short(c):
		case c.Number >= prepared:
			padded[i] = c
		case missing == nil || c.Number < missing.Chunk:
			missing = &Hole{c.Number, Span{int64(len(c.Data)), size}}
		}
	}
	return padded, missing
}

// reportTruncation reports a truncated chunk, as the cause of any loss that the validator has already found.
func (v *validator) reportTruncation(missing *Hole) {
	text := fmt.Sprintf("journal chunk %d has %d of %d bytes", missing.Chunk, missing.From, missing.To)
	if v.out.Lost == "" {
		v.out.Truncated = missing
	} else {
		text += ": " + v.out.Lost
	}
	v.out.Lost = text
	v.out.LossUncertain = false
}

// pad extends c to size bytes, and marks everything after its last whole block as unreadable.
func (c *ChunkImage) pad(size int64) {
	end := int64(len(c.Data)) &^ (event.BlockSize - 1)
	data := make([]byte, size)
	copy(data, c.Data[:end])
	c.Data, c.Unreadable = data, append(slices.Clone(c.Unreadable), Span{From: end, To: size})
}
