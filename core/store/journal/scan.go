package journal

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// ChunkImage holds the contents of one chunk file.
type ChunkImage struct {
	Number     int64
	Data       []byte // a trailing partial block is ignored
	Unreadable []Span // ranges of Data that could not be read, ascending
}

// Span is the byte range [From, To) of a chunk.
type Span struct{ From, To int64 }

// isUnreadable reports whether any byte in [from, to) could not be read.
func (c *ChunkImage) isUnreadable(from, to int64) bool {
	return slices.ContainsFunc(c.Unreadable, func(s Span) bool { return s.From < to && from < s.To })
}

// isHeaderUnreadable reports whether a header starting at byte at would overlap an unreadable range. It trusts the
// header length in the first block, since the CRC cannot be verified without the rest.
func (c *ChunkImage) isHeaderUnreadable(at int64) bool {
	size := int64(event.BlockSize)
	if at+size <= int64(len(c.Data)) && binary.BigEndian.Uint32(c.Data[at:]) == frameMagic {
		size = max(size, int64(binary.BigEndian.Uint16(c.Data[at+6:]))*event.BlockSize)
	}
	return c.isUnreadable(at, at+size)
}

// ScannedFrame is a frame whose header is intact and at its intended position.
type ScannedFrame struct {
	Header
	image *ChunkImage
}

// body returns the frame's concatenated payloads.
func (f *ScannedFrame) body() []byte {
	at := f.Offset + int64(f.HeaderLen)
	return f.image.Data[at : at+int64(f.BodyLen)]
}

// Scan returns every frame, of any incarnation, whose header is valid under secret, sorted by incarnation, sequence
// number and position. It tries every block, so a damaged frame does not hide those after it.
func Scan(secret [16]byte, chunks []ChunkImage) []ScannedFrame {
	list := make([]ScannedFrame, 0, countFrameMagic(chunks)) // growing it would copy the large headers repeatedly
	for i := range chunks {
		c := &chunks[i]
		for at := int64(0); at+event.BlockSize <= int64(len(c.Data)); at += event.BlockSize {
			h, ok := decodeHeader(c.Data[at:], &secret, c.Number, at)
			if ok && !c.isUnreadable(at, at+int64(h.HeaderLen)) {
				list = append(list, ScannedFrame{Header: h, image: c})
			}
		}
	}
	slices.SortFunc(list, func(a, b ScannedFrame) int {
		return cmp.Or(cmp.Compare(a.Incarnation, b.Incarnation), cmp.Compare(a.Seq, b.Seq),
			cmp.Compare(a.Chunk, b.Chunk), cmp.Compare(a.Offset, b.Offset))
	})
	return list
}

// countFrameMagic returns the number of blocks that start like a frame.
func countFrameMagic(chunks []ChunkImage) (n int) {
	for i := range chunks {
		for p := chunks[i].Data; len(p) >= event.BlockSize; p = p[event.BlockSize:] {
			if binary.BigEndian.Uint32(p) == frameMagic {
				n++
			}
		}
	}
	return n
}
