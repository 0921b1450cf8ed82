package record

import "encoding/binary"

// InitialChecksum is the running checksum of zero batches.
const InitialChecksum = 1

// RunningChecksum extends the running checksum before with b. The result identifies a sequence of batches, wherever
// they are stored. It is cheap because it hashes only the base offset, length, leader epoch and CRC, and the CRC
// covers the rest.
//
// Each mixing step is a bijection, so sequences that differ in one field get different checksums, and others collide
// with probability 2^-64. 0 means unknown, and extending 0 gives 0.
func (b Batch) RunningChecksum(before uint64) uint64 {
	if before == 0 {
		return 0
	}
	be := binary.BigEndian
	sum := fmix64(before ^ be.Uint64(b))
	sum = fmix64(sum ^ be.Uint64(b[8:]))
	sum = fmix64(sum ^ uint64(be.Uint32(b[17:])))
	return max(sum, InitialChecksum)
}

// fmix64 is the 64-bit finalizer of MurmurHash3.
func fmix64(x uint64) uint64 {
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}
