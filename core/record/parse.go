package record

import (
	"encoding/binary"
	"errors"
)

// Errors returned by Parse and Verify.
var (
	ErrShort  = errors.New("record batch: unexpected end of data")
	ErrLength = errors.New("record batch: length field is smaller than the header")
	ErrMagic  = errors.New("record batch: magic is not 2")
	ErrCRC    = errors.New("record batch: checksum does not match")
	ErrOffset = errors.New("record batch: offsets out of range")
)

// logOverhead is the number of header bytes that the length field excludes.
const logOverhead = 12

// MaxOffset is the largest valid base offset. It leaves enough headroom that offset arithmetic cannot overflow.
const MaxOffset = 1<<62 - 1

// Parse splits the first batch from p without copying. It checks only the length. ErrShort means that p ends inside
// the batch.
func Parse(p []byte) (b Batch, rest []byte, err error) {
	if len(p) < logOverhead {
		return nil, p, ErrShort
	}
	n := int64(int32(binary.BigEndian.Uint32(p[8:]))) + logOverhead
	if n < HeaderSize {
		return nil, p, ErrLength
	}
	if n > int64(len(p)) {
		return nil, p, ErrShort
	}
	return Batch(p[:n:n]), p[n:], nil
}

// Verify checks the magic byte, CRC and offsets of a parsed batch from a log. It accepts control and compacted
// batches. Every batch read from disk must pass it before it is served.
func Verify(b Batch) error {
	switch {
	case b.Magic() != 2:
		return ErrMagic
	case b.CRC() != b.ComputeCRC():
		return ErrCRC
	case b.BaseOffset() < 0 || b.BaseOffset() > MaxOffset || b.LastOffsetDelta() < 0 || b.Count() < 0:
		return ErrOffset
	}
	return nil
}

// ComputeCRC computes the correct value of the CRC field.
func (b Batch) ComputeCRC() uint32 { return Checksum(b[crcFrom:]) }

// crcFrom is the position of the first byte that the CRC covers: the attributes.
const crcFrom = 21
