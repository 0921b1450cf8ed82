package mirror

import (
	"errors"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Convert splits the records of a Fetch response into batches, verifies them and rewrites their headers in place. It
// ignores a truncated last batch. The code is an error only if the first batch is unusable.
//
// The I/O layer calls it, so that the checksums are not computed on an event loop.
func Convert(records []byte) (batches [][]byte, code event.Code) {
	batches, code = Split(records)
	for _, batch := range batches {
		convert(batch)
	}
	return batches, code
}

// Split is Convert without the changes to the headers.
func Split(records []byte) (batches [][]byte, code event.Code) {
	for {
		batch, rest, problem := parseBatch(records)
		if batch == nil && len(batches) == 0 {
			return nil, problem
		}
		if batch == nil { // The next fetch starts with the unusable batch, and then reports any error.
			return batches, event.CodeNone
		}
		batches = append(batches, batch)
		records = rest
	}
}

// magicAt is the position of the format version, which is the same in every format.
const magicAt = 16

// parseBatch returns the first batch of records. It returns nil with CodeNone if that batch is truncated or absent, and
// nil with an error if it is unusable.
func parseBatch(records []byte) (batch record.Batch, rest []byte, code event.Code) {
	if len(records) <= magicAt {
		return nil, nil, event.CodeNone
	}
	if records[magicAt] < 2 {
		return nil, nil, event.CodeUnsupportedForMessageFmt
	}
	batch, rest, err := record.Parse(records)
	if errors.Is(err, record.ErrShort) {
		return nil, nil, event.CodeNone
	}
	if err != nil || record.Verify(batch) != nil || !batch.IsCoherent() {
		return nil, nil, event.CodeCorruptMessage
	}
	return batch, rest, event.CodeNone
}

// hop is added to a producer ID by each mirror, because a source can have both its own producers and mirrored ones.
// No cluster allocates IDs that high.
const hop = 1 << 48

// convert moves the producer of b to a range that this cluster's producers cannot have. Its sequence numbers are then
// useless, so the field keeps the source's leader epoch.
func convert(b record.Batch) {
	id := copiedProducer(b.ProducerID())
	if mutant.Enabled(mutant.MirrorKeepsProducers) {
		id = b.ProducerID()
	}
	b.SetProducer(id, epochAsSequence(b.LeaderEpoch()))
}

// copiedProducer returns the ID that a producer of the source has in the copy.
func copiedProducer(id int64) int64 {
	if id < 0 {
		return id
	}
	return (id+hop)&(event.MirroredProducers-1) | event.MirroredProducers
}

// epochAsSequence encodes a leader epoch as a negative number, which clients and brokers take for no sequence.
func epochAsSequence(epoch int32) int32 { return -2 - min(max(epoch, -1), math.MaxInt32-1) }

// SourceEpoch returns the leader epoch that a stored batch had in the source, or -1. It reads only the header.
func SourceEpoch(b record.Batch) int32 { return -2 - min(b.BaseSequence(), -1) }

// maxGap limits the offsets that are skipped at once, and so the number of fillers.
const maxGap = 1 << 48

// fillers returns empty batches for the offsets [from, to). epoch is the source's leader epoch at offset to, or -1.
func fillers(from, to int64, epoch int32) (batches []record.Batch) {
	for ; from < to; from += record.MaxFillerOffsets {
		b := record.Filler(from, min(to, from+record.MaxFillerOffsets), epoch)
		b.SetProducer(-1, epochAsSequence(epoch))
		batches = append(batches, b)
	}
	return batches
}
