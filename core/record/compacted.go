package record

import (
	"encoding/binary"
	"math"
)

// MaxFillerOffsets is the largest number of offsets that one filler can span.
const MaxFillerOffsets = math.MaxInt32

// Filler returns a batch without records or producer that spans the offsets [base, next). It stands for batches of
// one leader epoch that compaction removed, so that the batches of a log stay contiguous.
func Filler(base, next int64, leaderEpoch int32) Batch {
	b := make(Batch, HeaderSize)
	b.Stamp(base, leaderEpoch)
	b[16] = 2
	binary.BigEndian.PutUint32(b[23:], uint32(next-base-1))
	for i := 27; i < 57; i++ { // timestamps, producer and sequence are all -1
		b[i] = 0xff
	}
	b.Seal()
	return b
}

// IsFiller reports whether b has neither records nor a producer.
func (b Batch) IsFiller() bool { return b.Count() == 0 && b.ProducerID() < 0 }

// WithRecords returns a new batch with the offsets, producer and base timestamp of b, and count other records, which
// must be compressed with the codec of b. maxTimestamp is in milliseconds.
func (b Batch) WithRecords(records []byte, count int32, maxTimestamp int64) Batch {
	c := append(append(make(Batch, 0, HeaderSize+len(records)), b[:HeaderSize]...), records...)
	binary.BigEndian.PutUint32(c[57:], uint32(count))
	c.SetMaxTimestamp(maxTimestamp)
	return c
}

// Emptied returns a new batch with only the offsets and producer fields of b. It has no timestamps, so lookups by
// time skip it.
func (b Batch) Emptied() Batch {
	c := Filler(b.BaseOffset(), b.NextOffset(), b.LeaderEpoch())
	copy(c[43:57], b[43:57])
	c.Seal()
	return c
}

// WalkStored is like Walk for a batch from a log, which may be compacted: offset deltas must increase and stay inside
// b, but may have gaps. records is the uncompressed data of b.
func (b Batch) WalkStored(records []byte, f func(*Record) error) error {
	return walk(records, b.Count(), b.LastOffsetDelta(), f)
}
