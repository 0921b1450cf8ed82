package record

import "encoding/binary"

// Stamp sets the base offset and leader epoch. The CRC does not cover them and stays valid.
func (b Batch) Stamp(base int64, leaderEpoch int32) {
	binary.BigEndian.PutUint64(b, uint64(base))
	binary.BigEndian.PutUint32(b[12:], uint32(leaderEpoch))
}

// SetLogAppendTime sets the timestamp type to LogAppendTime and the timestamp to ms, in milliseconds, and recomputes
// the CRC.
func (b Batch) SetLogAppendTime(ms int64) {
	binary.BigEndian.PutUint16(b[crcFrom:], uint16(b.Attributes()|logAppendTimeBit))
	b.SetMaxTimestamp(ms)
}

// SetMaxTimestamp sets the largest timestamp, in milliseconds, and recomputes the CRC. Timestamp lookups rely on this
// field, but some clients leave it unset.
func (b Batch) SetMaxTimestamp(ms int64) {
	binary.BigEndian.PutUint64(b[35:], uint64(ms))
	b.Seal()
}

// Seal recomputes the length field and CRC from the contents of b. Call it after modifying a batch.
func (b Batch) Seal() {
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-logOverhead))
	binary.BigEndian.PutUint32(b[17:], b.ComputeCRC())
}

// SetProducer sets the producer ID and base sequence, and recomputes the CRC.
func (b Batch) SetProducer(id int64, sequence int32) {
	binary.BigEndian.PutUint64(b[43:], uint64(id))
	binary.BigEndian.PutUint32(b[53:], uint32(sequence))
	b.Seal()
}
