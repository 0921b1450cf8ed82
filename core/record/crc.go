package record

import "github.com/klauspost/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli) //pure:ok a constant table; Go cannot compute it at compile time

// Checksum is the CRC-32C of p.
func Checksum(p []byte) uint32 { return crc32.Checksum(p, castagnoli) }

// ChecksumUpdate extends the CRC-32C sum by p.
func ChecksumUpdate(sum uint32, p []byte) uint32 { return crc32.Update(sum, castagnoli, p) }

// ChecksumZeroField extends the CRC-32C sum by four zero bytes, which stand for a checksum inside the data that it
// covers. Unlike ChecksumUpdate with a local array, it does not allocate.
func ChecksumZeroField(sum uint32) uint32 {
	sum = ^sum
	for range 4 {
		sum = castagnoli[byte(sum)] ^ sum>>8
	}
	return ^sum
}
