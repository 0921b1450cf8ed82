package record

import (
	"cmp"
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
)

// NewMarker builds the control batch for m, whose one record is a version 0 EndTxnMarker (KIP-98). ms is the timestamp
// in milliseconds, unless m has its own.
func NewMarker(m event.Marker, ms int64) Batch {
	var key [4]byte
	var value [6]byte
	if m.Commit {
		binary.BigEndian.PutUint16(key[2:], uint16(ControlCommit))
	}
	binary.BigEndian.PutUint32(value[2:], uint32(m.CoordinatorEpoch))
	w := NewBuilder()
	w.ProducerID, w.ProducerEpoch, w.Transactional, w.Control = m.Producer.ID, m.Producer.Epoch, true, true
	w.Add(cmp.Or(m.CommittedMs, ms), key[:], value[:])
	return w.Build()
}

// Marker decodes a whole batch as a transaction marker. ok is false for any other batch, including a marker whose
// record compaction has removed. Marker.Bumped and Marker.CommittedMs are left unset.
func (b Batch) Marker() (m event.Marker, ok bool) {
	if !b.Control() || b.Codec() != 0 || b.Count() != 1 {
		return m, false
	}
	err := b.WalkStored(b.Records(), func(r *Record) error {
		kind, valid := ControlType(r.Key)
		if ok = valid && (kind == ControlAbort || kind == ControlCommit) && len(r.Value) >= 6; ok {
			m.Commit, m.CoordinatorEpoch = kind == ControlCommit, int32(binary.BigEndian.Uint32(r.Value[2:]))
		}
		return nil
	})
	m.Producer = event.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
	return m, ok && err == nil
}

// IsCoherent reports whether the producer table can interpret b, a whole batch from another cluster's log.
func (b Batch) IsCoherent() bool {
	if b.Count() == 0 {
		return true
	}
	_, isMarker := b.Marker()
	switch {
	case b.Control() != isMarker:
		return false
	case b.Transactional():
		return b.ProducerID() >= 0
	default:
		return !isMarker
	}
}
