package journal

import (
	"encoding/binary"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// On-disk frame layout. A frame starts at a block boundary. All integers are big-endian.
//
//	   0        4       6        8       12        16            24         32          40
//	   +--------+-------+--------+-------+---------+-------------+----------+-----------+
//	 0 | magic  | ver-  | header | keyed | entries | incarnation | sequence | durable   |  header blocks:
//	   | "HWJF" | sion  | blocks | CRC   |         |             |          | bound     |  valid or invalid
//	   +--------+-------+--------+-------+---------+-------------+----------+-----------+  as a whole
//	40 | chunk  | block in chunk | body bytes | previous header's CRC | copied  | 0     |
//	   | (4)    | (4)            | (4)        | (4)                   | entries | (4)   |
//	   +--------+----------------+------------+-----------------------+---------+-------+
//	64 | directory, 64 bytes per entry:                                                 |
//	   |   kind(1) 0(3) partition(4) topic(16) epoch(4) len(4) base(8) end(8) pos(8)    |
//	   |   crc(4) 0(4)                                                                  |
//	   +--------------------------------------------------------------------------------+
//	   | copy of the previous frame's directory (WAL3), in the same format              |
//	   +--------------------------------------------------------------------------------+
//	   | zero padding to the next block                                                 |
//	   +================================================================================+
//	   | body: the payloads, concatenated in directory order; each is covered by the    |  body blocks: a bad
//	   | CRC in its entry                                                               |  byte loses one entry
//	   +--------------------------------------------------------------------------------+
//	   | zero padding to the next block (not verified)                                  |
//	   +--------------------------------------------------------------------------------+
//
// A packed frame has version 3. Its body takes the place of the header's padding, so it has no body blocks, and its
// keyed CRC ends where the body begins. Losing a header block loses all payloads in either version.
//
// The keyed CRC is CRC-32C(Superblock.Secret || header blocks with the CRC field zeroed). It covers the chunk and
// block numbers, so a frame is valid only at its intended position in its own data directory. This rejects payloads
// that imitate a frame, misdirected writes, and chunks from another journal.
const (
	fixedSize      = 64
	entrySize      = 64
	crcAt          = 8
	frameMagic     = 0x48574a46 // "HWJF"
	frameVersion   = 2
	packedVersion  = 3
	maxChunkNumber = 1<<31 - 1
)

// Compile-time checks (a negative unsigned constant does not compile): entries never straddle a block, and the
// largest block number, chunk number and header size fit their fields.
const (
	_ = -uint(event.BlockSize % entrySize)
	_ = -uint(fixedSize % entrySize)
	_ = uint32(maxChunkSize / event.BlockSize)
	_ = uint32(maxChunkNumber)
	_ = uint16(maxFrameSize / 4 / event.BlockSize)
)

// Header is the decoded header of a frame.
type Header struct {
	Incarnation uint64
	Seq         uint64
	Durable     uint64 // all frames below this were durable when this frame was submitted
	Chunk       int64  // chunk number
	Offset      int64  // byte offset in the chunk
	HeaderLen   int    // bytes before the body: whole blocks, unless the frame is packed
	BodyLen     int    // bytes of payload
	CRC         uint32 // keyed CRC of the header blocks
	Previous    uint32 // CRC of the frame Seq-1; 0 for the first of an incarnation
	Entries     []Entry
	Copy        []Entry // directory of the frame Seq-1
}

// Size returns the frame's size on disk in bytes.
func (h *Header) Size() int { return alignUp(h.HeaderLen + h.BodyLen) }

// headerSize returns the size in bytes of a header with n entries and m copied entries.
func headerSize(n, m int) int { return alignUp(unpaddedSize(n, m)) }

// unpaddedSize is headerSize without the padding.
func unpaddedSize(n, m int) int { return fixedSize + (n+m)*entrySize }

// canPack reports whether a body of that many bytes fits in the padding of a header with n and m entries.
func canPack(n, m, body int) bool { return body > 0 && unpaddedSize(n, m)+body <= headerSize(n, m) }

// encodeHeader writes h to dst and returns the keyed CRC. dst must be zeroed and exactly headerSize long, or
// unpaddedSize for a packed frame.
func encodeHeader(dst []byte, secret *[16]byte, h *Header) uint32 {
	be := binary.BigEndian
	be.PutUint32(dst, frameMagic)
	be.PutUint16(dst[4:], frameVersion)
	if len(dst)%event.BlockSize != 0 {
		be.PutUint16(dst[4:], packedVersion)
	}
	be.PutUint16(dst[6:], uint16(alignUp(len(dst))/event.BlockSize))
	be.PutUint32(dst[12:], uint32(len(h.Entries)))
	be.PutUint64(dst[16:], h.Incarnation)
	be.PutUint64(dst[24:], h.Seq)
	be.PutUint64(dst[32:], h.Durable)
	be.PutUint32(dst[40:], uint32(h.Chunk))
	be.PutUint32(dst[44:], uint32(h.Offset/event.BlockSize))
	be.PutUint32(dst[48:], uint32(h.BodyLen))
	be.PutUint32(dst[52:], h.Previous)
	be.PutUint32(dst[56:], uint32(len(h.Copy)))
	p := dst[fixedSize:]
	for i := range h.Entries {
		encodeEntry(p, &h.Entries[i])
		p = p[entrySize:]
	}
	for i := range h.Copy {
		encodeEntry(p, &h.Copy[i])
		p = p[entrySize:]
	}
	sum := keyedChecksum(secret, dst)
	be.PutUint32(dst[crcAt:], sum)
	return sum
}

// decodeHeader decodes the frame at the given offset of a chunk; p is the rest of the chunk from there. It rejects
// anything that encodeHeader did not write for this position. It allocates only after the keyed CRC matches, and then
// in proportion to len(p).
func decodeHeader(p []byte, secret *[16]byte, chunk, offset int64) (h Header, ok bool) {
	be := binary.BigEndian
	if len(p) < event.BlockSize || be.Uint32(p) != frameMagic {
		return h, false
	}
	h = Header{
		CRC:         be.Uint32(p[crcAt:]),
		Incarnation: be.Uint64(p[16:]),
		Seq:         be.Uint64(p[24:]),
		Durable:     be.Uint64(p[32:]),
		Chunk:       int64(be.Uint32(p[40:])),
		Offset:      int64(be.Uint32(p[44:])) * event.BlockSize,
		HeaderLen:   int(be.Uint16(p[6:])) * event.BlockSize,
		BodyLen:     int(be.Uint32(p[48:])),
		Previous:    be.Uint32(p[52:]),
	}
	version, n, m := be.Uint16(p[4:]), int(be.Uint32(p[12:])), int(be.Uint32(p[56:]))
	switch {
	case h.Chunk != chunk || h.Offset != offset:
		return h, false
	case h.HeaderLen > len(p) || n > h.HeaderLen/entrySize || m > h.HeaderLen/entrySize:
		return h, false
	case h.HeaderLen != headerSize(n, m) || h.Durable > h.Seq || h.Seq == math.MaxUint64:
		return h, false
	case version == packedVersion && canPack(n, m, h.BodyLen):
		h.HeaderLen = unpaddedSize(n, m)
	case version != frameVersion || h.BodyLen > len(p)-h.HeaderLen:
		return h, false
	}
	if keyedChecksum(secret, p[:h.HeaderLen]) != h.CRC {
		return h, false
	}
	h.Entries, ok = decodeEntries(p[fixedSize:], n)
	if !ok || payloadLen(h.Entries) != int64(h.BodyLen) {
		return h, false
	}
	h.Copy, ok = decodeEntries(p[fixedSize+n*entrySize:], m)
	return h, ok
}

// keyedChecksum returns the keyed CRC of header blocks, ignoring their CRC field.
func keyedChecksum(secret *[16]byte, p []byte) uint32 {
	sum := record.Checksum(secret[:])
	sum = record.ChecksumUpdate(sum, p[:crcAt])
	sum = record.ChecksumZeroField(sum)
	return record.ChecksumUpdate(sum, p[crcAt+4:])
}
