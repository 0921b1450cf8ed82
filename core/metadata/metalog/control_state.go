package metalog

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/wire"
)

// controlState is the state derived from a log's control records. The store checkpoints it, so that startup need not
// scan the log.
type controlState struct {
	sets      []voterSet // one per voters record, oldest first
	hasFooter bool       // the log is a complete snapshot
}

// voterSet is a voters record and its offset.
type voterSet struct {
	offset int64
	votersRecord
}

// NewControlState is the store.Config.NewDerived function for a store that holds the metadata log.
func NewControlState(event.TP) store.Derived { return &controlState{} }

// Apply updates the state from a control batch, and ignores other batches.
func (m *controlState) Apply(b record.Batch) {
	if !b.Control() {
		return
	}
	// Errors are ignored: appended batches are valid, so anything undecodable comes from a newer version.
	_ = record.Walk(b.Records(), b.Count(), func(r *record.Record) error {
		switch kind, _ := record.ControlType(r.Key); kind {
		case record.ControlFooter:
			m.hasFooter = true
		case record.ControlVoters:
			e, err := readVoters(r.Value)
			if err == nil {
				m.sets = append(m.sets, voterSet{b.BaseOffset() + int64(r.Index), e})
			}
			return err
		}
		return nil
	})
}

// votersAt returns the last voters record below offset end, or the zero value.
func (m *controlState) votersAt(end int64) votersRecord {
	for _, s := range slices.Backward(m.sets) {
		if s.offset < end {
			return s.votersRecord
		}
	}
	return votersRecord{}
}

// truncate drops voters records at or after offset to, and reports whether there were any.
func (m *controlState) truncate(to int64) bool {
	n := len(m.sets)
	m.sets = slices.DeleteFunc(m.sets, func(s voterSet) bool { return s.offset >= to })
	return len(m.sets) < n
}

// trim drops all but the last voters record below start.
func (m *controlState) trim(start int64) {
	for len(m.sets) > 1 && m.sets[1].offset < start {
		m.sets = m.sets[1:]
	}
}

// AppendTo appends the encoded state to dst.
func (m *controlState) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	w.Bool(m.hasFooter)
	w.CompactArray(len(m.sets))
	for _, s := range m.sets {
		w.Int64(s.offset)
		w.CompactBytes(writeVoters(nil, s.votersRecord))
	}
	return w.Bytes()
}

// Load reads what AppendTo wrote.
func (m *controlState) Load(p []byte) error {
	r := wire.NewReader(p)
	read := controlState{hasFooter: r.Bool()}
	for range r.CompactArray(9) {
		offset := r.Int64()
		e, err := readVoters(r.CompactBytes())
		if err != nil {
			return err
		}
		read.sets = append(read.sets, voterSet{offset, e})
	}
	if err := r.End(); err != nil {
		return err
	}
	*m = read
	return nil
}

// Keep drops the state from records at or after offset below. A footer is always the last record.
func (m *controlState) Keep(below int64) {
	m.truncate(below)
	m.hasFooter = false
}
