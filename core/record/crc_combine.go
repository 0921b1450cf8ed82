package record

// Combine returns the CRC-32C of two concatenated inputs from their separate CRCs, where n is the length of the
// second in bytes. A CRC is a polynomial modulo the generator, and appending n bytes multiplies it by x^8n.
func Combine(first, second uint32, n int64) uint32 {
	// Element k is x^(8 * 2^k) modulo the generator, bit-reversed. Each is the square of the one before, and the
	// sequence then repeats.
	shifts := [...]uint32{
		0x00800000, 0x00008000, 0x82f63b78, 0x6ea2d55c, 0x18b8ea18, 0x510ac59a, 0xb82be955, 0xb8fdb1e7,
		0x88e56f72, 0x74c360a4, 0xe4172b16, 0x0d65762a, 0x35d73a62, 0x28461564, 0xbf455269, 0xe2ea32dc,
		0xfe7740e6, 0xf946610b, 0x3c204f8f, 0x538586e3, 0x59726915, 0x734d5309, 0xbc1ac763, 0x7d0722cc,
		0xd289cabe, 0xe94ca9bc, 0x05b74f3f, 0xa51e1f42, 0x40000000, 0x20000000, 0x08000000,
	}
	for k := 0; n > 0; k, n = k+1, n>>1 {
		if n&1 != 0 {
			first = product(shifts[k%len(shifts)], first)
		}
	}
	return first ^ second
}

// castagnoliBits is the bit-reversed generator polynomial without its leading term.
const castagnoliBits = 0x82f63b78

// product multiplies two polynomials modulo the generator. It uses masks, because branches on these bits would be
// mispredicted half of the time.
func product(a, b uint32) (p uint32) {
	for ; a != 0; a <<= 1 {
		p ^= b & -(a >> 31)
		b = b>>1 ^ castagnoliBits&-(b&1)
	}
	return p
}

// ExtendChecksum returns ChecksumUpdate(before, b). For a large batch it reuses the stored CRC, which must already
// have been verified.
func (b Batch) ExtendChecksum(before uint32) uint32 {
	if len(b) < combineFrom {
		return ChecksumUpdate(before, b)
	}
	return Combine(ChecksumUpdate(before, b[:crcFrom]), b.CRC(), int64(len(b)-crcFrom))
}

// combineFrom is the size in bytes at which Combine becomes cheaper than reading the data.
const combineFrom = 4096

// Checksum returns the CRC-32C of the entire batch, including offset and leader epoch. It reuses the stored CRC,
// which must already have been verified.
func (b Batch) Checksum() uint32 {
	return Combine(Checksum(b[:crcFrom]), b.CRC(), int64(len(b)-crcFrom))
}
