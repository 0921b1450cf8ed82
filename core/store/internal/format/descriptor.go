package format

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Descriptor starts the payload of a direct journal entry. It describes one or more batches whose whole blocks were
// written directly to their segment:
//
//	blocks    |               |       ...       |        |
//	file      [ prefix | head |     middle      | tail ]        prefix: the end of earlier batches
//	                   Pos                             Pos+Length
//	direct    From ............................ To
//
// The tail is always stored in the journal. If the first block was already submitted to the file, the head is stored
// there too, and From is the next block boundary. The payload is little-endian:
//
//	0         8         12       16       20      22        24
//	+---------+---------+--------+--------+-------+---------+--- - - ---+--- - - ---+--- - - ---+
//	| segment | length  | CRC of | CRC of | head  | batches | batch     | head, if  | tail      |
//	|         |         | batches| prefix | bytes | minus 1 | headers   | inline    |           |
//	+---------+---------+--------+--------+-------+---------+--- - - ---+--- - - ---+--- - - ---+
//
// The headers let replay update derived state even if retention has since removed the segment.
type Descriptor struct {
	Segment    int64
	Pos        int64 // byte position in the segment; stored in the journal entry
	Length     int64
	CRC        uint32 // CRC-32C of the batches
	PrefixCRC  uint32 // CRC-32C of the prefix, if it is part of the direct write
	InlineHead int64  // bytes of the head stored in the journal, or 0
	Headers    []byte // concatenated batch headers
}

// DescriptorSize is the encoded size of a descriptor without its batch headers, in bytes.
const (
	DescriptorSize = 24
	maxBatches     = 1 << 16
)

// Size returns the encoded size in bytes, including the batch headers.
func (d *Descriptor) Size() int { return DescriptorSize + len(d.Headers) }

// From returns the file position at which the direct write starts.
func (d *Descriptor) From() int64 {
	if d.InlineHead > 0 {
		return CeilBlock(d.Pos)
	}
	return FloorBlock(d.Pos)
}

// To returns the file position at which the direct write ends.
func (d *Descriptor) To() int64 { return FloorBlock(d.Pos + d.Length) }

// PrefixSize returns how many bytes of earlier batches the direct write includes.
func (d *Descriptor) PrefixSize() int64 { return max(d.Pos-d.From(), 0) }

// AppendTo appends the encoding of d, without the batch headers, to dst.
func (d *Descriptor) AppendTo(dst []byte) []byte {
	dst = AppendInt64(dst, d.Segment)
	dst = AppendUint32(AppendUint32(AppendUint32(dst, uint32(d.Length)), d.CRC), d.PrefixCRC)
	return AppendUint32(dst, uint32(d.InlineHead)|uint32(len(d.Headers)/record.HeaderSize-1)<<16)
}

// Decode reads the descriptor of the batches at byte pos from f. Headers aliases the input.
func (d *Descriptor) Decode(pos int64, f *Decoder) {
	*d = Descriptor{Segment: f.Int64(), Pos: pos, Length: int64(f.Uint32()), CRC: f.Uint32(), PrefixCRC: f.Uint32()}
	both := f.Uint32()
	d.InlineHead = int64(both & (maxBatches - 1))
	d.Headers = f.Take((int(both>>16) + 1) * record.HeaderSize)
}

// ReadDescriptor decodes and validates the payload of a direct entry for byte pos. The results alias payload.
func ReadDescriptor(pos int64, payload []byte) (d Descriptor, head, tail []byte, err error) {
	f := Decoder{Rest: payload}
	d.Decode(pos, &f)
	inline := d.InlineHead == 0 || d.InlineHead == CeilBlock(pos)-pos
	if f.Err != nil || pos < 0 || d.Length < int64(len(d.Headers)) || !inline || d.From()+event.BlockSize > d.To() {
		return d, nil, nil, fmt.Errorf("invalid direct entry: %d-byte payload for %d bytes of batches at byte %d",
			len(payload), d.Length, pos)
	}
	head = f.Take(int(d.InlineHead))
	tail = f.Take(int(d.Pos + d.Length - d.To()))
	if f.Err != nil || len(f.Rest) > 0 {
		return d, nil, nil,
			fmt.Errorf("direct entry has the wrong size: %d-byte payload for %d bytes of batches at byte %d",
				len(payload), d.Length, pos)
	}
	return d, head, tail, nil
}

// Assemble joins the inline head and tail with middle, the segment's bytes in [From, To). It reports whether the
// result matches the descriptor's checksums.
func (d *Descriptor) Assemble(head, middle, tail []byte) ([]byte, bool) {
	if int64(len(middle)) != d.To()-d.From() || record.Checksum(middle[:d.PrefixSize()]) != d.PrefixCRC {
		return nil, false
	}
	b := make([]byte, 0, d.Length)
	b = append(append(append(b, head...), middle[d.PrefixSize():]...), tail...)
	return b, record.Checksum(b) == d.CRC
}

// File returns the segment file that holds the batches.
func (d *Descriptor) File(m event.Machine, tp event.TP) event.File {
	return event.File{Kind: event.FileSegment, Store: m, Topic: tp.Topic, Partition: tp.Partition, Base: d.Segment}
}

// Header returns the header of batch i.
func (d *Descriptor) Header(i int) record.Batch {
	return d.Headers[i*record.HeaderSize:][:record.HeaderSize]
}

// Matches reports whether the batch headers are contiguous and agree with the offsets and epoch of e.
func (d *Descriptor) Matches(e *journal.Entry) bool {
	next, length := e.Base, int64(0)
	for i := range len(d.Headers) / record.HeaderSize {
		b := d.Header(i)
		if b.Size() < record.HeaderSize || b.BaseOffset() != next || b.LeaderEpoch() != e.Epoch {
			return false
		}
		next, length = b.NextOffset(), length+int64(b.Size())
	}
	return next == e.End && length == d.Length
}
