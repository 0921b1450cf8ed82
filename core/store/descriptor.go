package store

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// descriptor is what a direct entry's payload says of the bytes that are not in it. Its batches, one large or many small ones (run.go),
// lie from byte pos of their segment on:
//
//	blocks    |        |        |   ...  |        |
//	file      [ seam | head     |  middle         | tail ]      seam: the end of what came before them
//	               pos                              pos+length
//	written directly:  from ...................... to           whole blocks
//	payload: descriptor, headers, head if the seam's block went to the file before (from lies behind it), tail
//
// The integers are little-endian:
//
//	0         8         12       16       20      22        24
//	+---------+---------+--------+--------+-------+---------+--- - - ---+---- - - ---+---- - - ---+
//	| segment | length  | CRC of | CRC of | bytes | batches | a header  | head of    | tail of    |
//	|         | of all  | all    | the    | of    | less 1  | for each  | the bytes, | the bytes  |
//	|         | batches | bytes  | seam   | head  |         | batch     | if inline  |            |
//	+---------+---------+--------+--------+-------+---------+--- - - ---+---- - - ---+---- - - ---+
//
// The headers are what derived state is made of: they outlive the bytes in the segment, when these go with a log's beginning.
type Descriptor struct {
	Segment    int64
	Pos        int64 // from the entry
	Length     int64
	CRC        uint32 // CRC-32C of all stamped batches
	PrefixCRC  uint32 // CRC-32C of the bytes before them in their first block, where they go the same way
	InlineHead int64  // bytes
	Headers    []byte // of the batches, back to back
}

// descriptorSize is the size of a descriptor without headers, most how many of these it has at most.
const (
	DescriptorSize = 24
	maxBatches     = 1 << 16
)

// size is the bytes of the whole descriptor.
func (d *Descriptor) Size() int { return DescriptorSize + len(d.Headers) }

// from and to bound what goes to the segment.
func (d *Descriptor) From() int64 {
	if d.InlineHead > 0 {
		return ceilBlock(d.Pos)
	}
	return floorBlock(d.Pos)
}
func (d *Descriptor) To() int64 { return floorBlock(d.Pos + d.Length) }

// seamSize is how many bytes before the batch go with it.
func (d *Descriptor) PrefixSize() int64 { return max(d.Pos-d.From(), 0) }

// appendTo puts d, but for its headers, behind dst.
func (d *Descriptor) AppendTo(dst []byte) []byte {
	dst = AppendInt64(dst, d.Segment)
	dst = AppendUint32(AppendUint32(AppendUint32(dst, uint32(d.Length)), d.CRC), d.PrefixCRC)
	return AppendUint32(dst, uint32(d.InlineHead)|uint32(len(d.Headers)/record.HeaderSize-1)<<16)
}

// take reads a descriptor at the front of f. Its headers are a view.
func (d *Descriptor) Decode(pos int64, f *Decoder) {
	*d = Descriptor{Segment: f.Int64(), Pos: pos, Length: int64(f.Uint32()), CRC: f.Uint32(), PrefixCRC: f.Uint32()}
	both := f.Uint32()
	d.InlineHead = int64(both & (maxBatches - 1))
	d.Headers = f.Take((int(both>>16) + 1) * record.HeaderSize)
}

// readDescriptor reads the payload of a direct entry at byte pos, and the parts of its batches that are inline.
func ReadDescriptor(pos int64, payload []byte) (d Descriptor, head, tail []byte, err error) {
	f := Decoder{Rest: payload}
	d.Decode(pos, &f)
	inline := d.InlineHead == 0 || d.InlineHead == ceilBlock(pos)-pos
	if f.Err != nil || pos < 0 || d.Length < int64(len(d.Headers)) || !inline || d.From()+event.BlockSize > d.To() {
		return d, nil, nil, fmt.Errorf("a descriptor of %d bytes for batches of %d at %d makes no sense", len(payload), d.Length, pos)
	}
	head = f.Take(int(d.InlineHead))
	tail = f.Take(int(d.Pos + d.Length - d.To()))
	if f.Err != nil || len(f.Rest) > 0 {
		return d, nil, nil, fmt.Errorf("a descriptor of %d bytes does not hold the ends of batches of %d at %d", len(payload), d.Length, pos)
	}
	return d, head, tail, nil
}

// assemble puts the batches together: their inline ends, and the bytes of the segment from d.from() to d.to() between them. They are
// either what was written for this entry, or not believed at all.
func (d *Descriptor) Assemble(head, middle, tail []byte) ([]byte, bool) {
	if int64(len(middle)) != d.To()-d.From() || record.Checksum(middle[:d.PrefixSize()]) != d.PrefixCRC {
		return nil, false
	}
	b := make([]byte, 0, d.Length)
	b = append(append(append(b, head...), middle[d.PrefixSize():]...), tail...)
	return b, record.Checksum(b) == d.CRC
}
