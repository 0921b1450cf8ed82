package load

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/record"
)

// Layout of a record value. All numbers are little-endian.
//
//	 0  link      u32  CRC-32C of the previous link in the group (0 for the head), followed by the
//	                   rest of the value without the stamp
//	 4  index     u32  position in the group, 0 for the head; the top bits are flags
//	 8  producer  u32
//	12  size      u32  records in the group
//	16  sequence  u64  }               group number in the chain, from 0
//	24  chain     u64  } stamp, only   hash of all earlier groups, or the period with flagCyclic
//	32  sent      u64  } in the head   scheduled send time, on the clock of Now
//	40  filler         starts at 16 in records other than the head
const (
	atIndex        = 4
	atProducer     = 8
	atSize         = 12
	atStamp        = 16
	atSent         = 32
	stampSize      = 24
	baseHeaderSize = atStamp

	// MinRecord is the smallest value that can carry the chain, in bytes.
	MinRecord = atStamp + stampSize
)

// Flags in the index field.
const (
	flagEnd    = 1 << 31 // end marker: sequence is the number of groups
	flagCyclic = 1 << 30 // sequence is modulo the period in the chain field
	indexMask  = flagCyclic - 1
)

// value is the value of one record.
type value []byte

func (v value) link() uint32     { return binary.LittleEndian.Uint32(v) }
func (v value) flags() uint32    { return binary.LittleEndian.Uint32(v[atIndex:]) &^ indexMask }
func (v value) index() uint32    { return binary.LittleEndian.Uint32(v[atIndex:]) & indexMask }
func (v value) producer() uint32 { return binary.LittleEndian.Uint32(v[atProducer:]) }
func (v value) size() uint32     { return binary.LittleEndian.Uint32(v[atSize:]) }
func (v value) sequence() uint64 { return binary.LittleEndian.Uint64(v[atStamp:]) }
func (v value) chain() uint64    { return binary.LittleEndian.Uint64(v[atStamp+8:]) }
func (v value) sent() int64      { return int64(binary.LittleEndian.Uint64(v[atSent:])) }

// isHead reports whether v is the first record of a group.
func (v value) isHead() bool { return v.index() == 0 }

// hasHeader reports whether v is long enough for all its fields.
func (v value) hasHeader() bool {
	return len(v) >= baseHeaderSize && (!v.isHead() || len(v) >= MinRecord)
}

// put writes everything but stamp and filler, and returns the link.
func (v value) put(flags, index, producer, size, before uint32) uint32 {
	binary.LittleEndian.PutUint32(v[atIndex:], index|flags)
	binary.LittleEndian.PutUint32(v[atProducer:], producer)
	binary.LittleEndian.PutUint32(v[atSize:], size)
	link := v.linkAfter(before)
	binary.LittleEndian.PutUint32(v, link)
	return link
}

// linkAfter computes the link of v from that of the previous record.
func (v value) linkAfter(before uint32) uint32 {
	var first [4]byte
	binary.LittleEndian.PutUint32(first[:], before)
	crc := record.ChecksumUpdate(record.Checksum(first[:]), v[atIndex:atStamp])
	if v.isHead() {
		return record.ChecksumUpdate(crc, v[MinRecord:])
	}
	return record.ChecksumUpdate(crc, v[baseHeaderSize:])
}

// stamp holds the fields that differ between groups built from the same template.
type stamp [stampSize]byte

func makeStamp(sequence, chain uint64, sent int64) (s stamp) {
	binary.LittleEndian.PutUint64(s[0:], sequence)
	binary.LittleEndian.PutUint64(s[8:], chain)
	binary.LittleEndian.PutUint64(s[16:], uint64(sent))
	return s
}

// fillRandom fills p with pseudo-random bytes derived from seed. Half come from a small alphabet, so that the data is
// partly compressible.
func fillRandom(p []byte, seed uint32) {
	x := seed*2654435761 + 1
	for i := range p {
		x = x*1664525 + 1013904223
		p[i] = byte(x >> 24)
		if i&8 != 0 {
			p[i] = 'a' + p[i]&7
		}
	}
}
