package log

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/record"
)

// header returns the header of a batch [base, next) of size bytes. A Log reads nothing else.
func header(base, next, size int64, epoch int32, maxTimestamp int64) record.Batch {
	b := record.Batch(make([]byte, record.HeaderSize))
	be := binary.BigEndian
	b.Stamp(base, epoch)
	be.PutUint32(b[8:], uint32(size-12))
	be.PutUint32(b[23:], uint32(next-base-1))
	be.PutUint64(b[35:], uint64(maxTimestamp))
	be.PutUint32(b[17:], record.Checksum(b[21:]))
	return b
}
