package load

import "github.com/highwater-log/highwater/core/record"

// crcDelta updates the CRC-32C of a fixed-length message when individual bytes change, without reading the rest.
//
// A CRC is linear over GF(2): crc(m xor d) = crc(m) xor L(d), where L depends only on d and the message length. L is
// precomputed by flipping each mutable bit, so a changed byte costs one table lookup.
type crcDelta struct {
	at     []int // positions of the mutable bytes
	tables [][256]uint32
}

// newCRCDelta builds tables for messages of m's length with mutable bytes at the given positions. It modifies m
// temporarily.
func newCRCDelta(m []byte, at []int) *crcDelta {
	d := &crcDelta{at: at, tables: make([][256]uint32, len(at))}
	base := record.Checksum(m)
	for i, index := range at {
		t := &d.tables[i]
		for bit := range 8 {
			m[index] ^= 1 << bit
			t[1<<bit] = record.Checksum(m) ^ base
			m[index] ^= 1 << bit
		}
		for v := 1; v < 256; v++ {
			low := v & -v
			t[v] = t[low] ^ t[v^low]
		}
	}
	return d
}

// put writes p to m at the positions d.at[i:]. It takes the old checksum and returns the new one.
func (d *crcDelta) put(m []byte, crc uint32, i int, p []byte) uint32 {
	for _, b := range p {
		at := d.at[i]
		if changed := m[at] ^ b; changed != 0 {
			crc ^= d.tables[i][changed]
			m[at] = b
		}
		i++
	}
	return crc
}
