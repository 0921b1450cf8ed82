package mirror

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Convert splits the records of a Fetch response into batches, verifies them and rewrites their headers in place
// (ADR 0060). It ignores a truncated last batch. The code is an error only if the first batch is unusable.
//
// The I/O layer calls it, so that the checksums are not computed on an event loop.
func Convert(records []byte) (batches [][]byte, code event.Code) {
	const magicAt = 16 // in every format
	for len(records) > magicAt && code == event.CodeNone {
		b, rest, err := record.Parse(records)
		switch {
		case records[magicAt] < 2:
			code = event.CodeUnsupportedForMessageFmt
		case err == record.ErrShort: //nolint:errorlint // Parse does not wrap
			return batches, event.CodeNone
		case err != nil || record.Verify(b) != nil || !isCoherent(b):
			code = event.CodeCorruptMessage
		default:
			convert(b)
			batches, records = append(batches, b), rest
		}
	}
	if len(batches) > 0 {
		return batches, event.CodeNone
	}
	return nil, code
}

// isCoherent reports whether the producer table can interpret b.
func isCoherent(b record.Batch) bool {
	if b.Count() == 0 {
		return true
	}
	_, isMarker := b.Marker()
	return b.Control() == isMarker && (b.Transactional() || !isMarker) && (b.ProducerID() >= 0 || !b.Transactional())
}

// hop is added to a producer ID by each mirror, because a source can have both its own producers and mirrored ones.
// No cluster allocates that many IDs.
const hop = 1 << 48

// convert moves the producer of b to a range that this cluster's producers cannot have. Its sequence numbers are then
// useless, so the field keeps the source's leader epoch.
func convert(b record.Batch) {
	id := b.ProducerID()
	if id >= 0 {
		id = (id+hop)&(event.MirroredProducers-1) | event.MirroredProducers
	}
	sequence := epochAsSequence(b.LeaderEpoch())
	if mutant.Enabled(mutant.MirrorKeepsProducers) {
		id = b.ProducerID()
	}
	b.SetProducer(id, sequence)
}

// epochAsSequence encodes a leader epoch as a negative number, which clients and brokers take for no sequence.
func epochAsSequence(epoch int32) int32 { return -2 - min(max(epoch, -1), math.MaxInt32-1) }

// sourceEpoch returns the leader epoch that a stored batch had in the source, or -1. It reads only the header.
func sourceEpoch(b record.Batch) int32 { return -2 - min(b.BaseSequence(), -1) }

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
