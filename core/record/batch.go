package record

import (
	"encoding/binary"
)

// HeaderSize is the size of a batch without records, in bytes.
const HeaderSize = 61

// Attribute bits.
const (
	codecMask        = 0x07
	logAppendTimeBit = 0x08
	transactionalBit = 0x10
	controlBit       = 0x20
	knownBits        = codecMask | logAppendTimeBit | transactionalBit | controlBit
)

// Compression codecs.
const (
	CodecNone   int8 = 0
	CodecGzip   int8 = 1
	CodecSnappy int8 = 2
	CodecLZ4    int8 = 3
	CodecZstd   int8 = 4
)

// Batch is exactly one record batch: header and records. Its accessors assume that Parse or Validate has accepted it.
//
// Stable API: only BaseOffset, NextOffset, LeaderEpoch, MaxTimestamp, Count, Size, Records and Stamp. The rest may
// change in any release.
type Batch []byte

// BaseOffset is the offset of the first record.
func (b Batch) BaseOffset() int64 { return int64(binary.BigEndian.Uint64(b)) }

// Size is the size of the whole batch in bytes, header included, as its length field declares it.
func (b Batch) Size() int { return int(int32(binary.BigEndian.Uint32(b[8:]))) + 12 }

// LeaderEpoch is the epoch of the leader that appended the batch.
func (b Batch) LeaderEpoch() int32 { return int32(binary.BigEndian.Uint32(b[12:])) }

// Magic is the format version, 2.
func (b Batch) Magic() int8 { return int8(b[16]) }

// CRC is the stored checksum: CRC-32C over everything from the attributes on.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[17:]) }

// Attributes are codec (bits 0-2), timestamp type (3), transactional (4), control (5), delete horizon (6).
func (b Batch) Attributes() int16 { return int16(binary.BigEndian.Uint16(b[21:])) }

// Codec is the compression codec: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.
func (b Batch) Codec() int8 { return int8(b.Attributes() & codecMask) }

// Control reports whether b is a control batch, which clients may not send.
func (b Batch) Control() bool { return b.Attributes()&controlBit != 0 }

// Transactional reports whether the batch belongs to a transaction.
func (b Batch) Transactional() bool { return b.Attributes()&transactionalBit != 0 }

// LogAppendTime reports whether the timestamp type is LogAppendTime. If so, MaxTimestamp applies to every record.
func (b Batch) LogAppendTime() bool { return b.Attributes()&logAppendTimeBit != 0 }

// LastOffsetDelta is the offset of the last record minus the base offset.
func (b Batch) LastOffsetDelta() int32 { return int32(binary.BigEndian.Uint32(b[23:])) }

// NextOffset is the offset after the last record.
func (b Batch) NextOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) + 1 }

// BaseTimestamp is the timestamp of the first record, in milliseconds.
func (b Batch) BaseTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[27:])) }

// MaxTimestamp is the largest timestamp of the batch, in milliseconds.
func (b Batch) MaxTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[35:])) }

// ProducerID is the idempotent producer's id, or -1.
func (b Batch) ProducerID() int64 { return int64(binary.BigEndian.Uint64(b[43:])) }

// ProducerEpoch is the producer's epoch, or -1.
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[51:])) }

// BaseSequence is the producer's sequence number of the first record, or -1.
func (b Batch) BaseSequence() int32 { return int32(binary.BigEndian.Uint32(b[53:])) }

// LastSequence is the producer's sequence number of the last record: sequences wrap from 2^31-1 to 0.
func (b Batch) LastSequence() int32 {
	return int32((int64(b.BaseSequence()) + int64(b.LastOffsetDelta())) & 0x7fffffff)
}

// Count is the number of records.
func (b Batch) Count() int32 { return int32(binary.BigEndian.Uint32(b[57:])) }

// Records returns the bytes after the header, compressed with Codec. The result aliases b.
func (b Batch) Records() []byte { return b[HeaderSize:] }

// SetCodec sets the codec in the header. The caller must then call Seal.
func (b Batch) SetCodec(codec int8) { b[22] = b[22]&^7 | byte(codec) }
