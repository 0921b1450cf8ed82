package record

// Combine returns the CRC-32C of two concatenated inputs from their separate CRCs, where n is the length of the
// second in bytes. A CRC is a polynomial modulo the generator, and appending n bytes multiplies it by x^8n.
func Combine(first, second uint32, n int64) uint32 {
	for i := 0; n > 0; i, n = i+1, n>>8 {
		if digit := byte(n); digit != 0 {
			first = product(shifts[i][digit], first)
		}
	}
	return first ^ second
}

// shifts[i][d] is x^8n modulo the generator, bit-reversed, for n = d * 256^i.
var shifts = func() (table [8][256]uint32) {
	step := uint32(1) << (31 - 8) // x^8
	for i := range table {
		power := uint32(1) << 31 // x^0
		for d := range table[i] {
			table[i][d] = power
			power = product(step, power)
		}
		step = power
	}
	return table
}()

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
