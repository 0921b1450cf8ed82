package retained

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/store/internal/format"
)

// Table locates a list in each copy of a set's index: the pieces of a range or, in a merged set, the ranges or the sets
// that were replaced.
type Table struct {
	At, Size uint32 // bytes
	CRC      uint32
}

// Piece is one batch, which belongs at byte Pos of its segment and is stored at byte Offset of Chunk.
type Piece struct {
	Pos, Len      int64
	Chunk, Offset int64
	CRC           uint32 // CRC-32C of the whole batch
}

// End returns the position in the segment after the piece.
func (p Piece) End() int64 { return p.Pos + p.Len }

// A table is the position of the first piece (8 bytes), and then each piece's chunk, offset, length and CRC (4 each).
const (
	tableHeaderSize = 8
	pieceSize       = 16
)

// AppendTable appends the table of pieces, which must be adjacent in their segment, to an index.
func AppendTable(index []byte, pieces []Piece) ([]byte, Table) {
	at := len(index)
	index = format.AppendInt64(index, pieces[0].Pos)
	for _, p := range pieces {
		for _, field := range [...]uint32{uint32(p.Chunk), uint32(p.Offset), uint32(p.Len), p.CRC} {
			index = format.AppendUint32(index, field)
		}
	}
	return index, tableOf(index, at)
}

// Pieces returns the pieces that have bytes in [from, to) of the segment, given the table's bytes. ok is false if
// those are corrupt, or the pieces do not cover [from, to).
func (t Table) Pieces(data []byte, from, to int64) (pieces []Piece, ok bool) {
	if !t.matches(data) || len(data)%pieceSize != tableHeaderSize {
		return nil, false
	}
	le := binary.LittleEndian
	pos := int64(le.Uint64(data))
	for data = data[tableHeaderSize:]; len(data) > 0 && pos < to; data = data[pieceSize:] {
		p := Piece{
			Pos: pos, Chunk: int64(le.Uint32(data)), Offset: int64(le.Uint32(data[4:])),
			Len: int64(le.Uint32(data[8:])), CRC: le.Uint32(data[12:]),
		}
		if p.End() > from {
			pieces = append(pieces, p)
		}
		pos = p.End()
	}
	return pieces, len(pieces) > 0 && pieces[0].Pos <= from && pos >= to
}

// Clip returns the part of p in [from, to) of the segment, which it must overlap. The CRC does not apply to a part.
func (p Piece) Clip(from, to int64) Piece {
	skipped := max(from-p.Pos, 0)
	p.Len = min(p.End(), to) - p.Pos - skipped
	p.Pos += skipped
	p.Offset += skipped
	return p
}

// Rest describes the pieces of a range that follow a read.
type Rest struct {
	Chunks        []int64 // that hold them, in the order of the segment
	Offset        int64   // of the first piece in the first chunk
	BytesPerChunk int64   // that the whole range has in each of its chunks, on average
}

// RestOf returns the Rest from byte pos of the segment on, given table bytes that Table.Pieces has accepted.
func RestOf(data []byte, pos int64) (rest Rest) {
	le := binary.LittleEndian
	start := int64(le.Uint64(data))
	end, chunks, last := start, int64(0), int64(-1)
	for data = data[tableHeaderSize:]; len(data) > 0; data = data[pieceSize:] {
		chunk := int64(le.Uint32(data))
		end += int64(le.Uint32(data[8:]))
		if end > pos && len(rest.Chunks) == 0 {
			rest.Offset = int64(le.Uint32(data[4:]))
		}
		if end > pos && (len(rest.Chunks) == 0 || chunk != last) {
			rest.Chunks = append(rest.Chunks, chunk)
		}
		if chunk != last {
			chunks++
		}
		last = chunk
	}
	rest.BytesPerChunk = (end - start) / chunks
	return rest
}
