package producer

import (
	"cmp"
	"iter"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// txnState is the transactional part of a producer's state. The zero value means no transaction and no marker.
type txnState struct {
	first       int64 // offset of the open transaction's first batch
	markerEnd   int64 // offset after the last marker, or 0
	coordinator int32 // highest coordinator epoch of a marker
	markerEpoch int16 // highest producer epoch of a marker
	openEpoch   int16 // producer epoch of the open transaction
	open        bool
}

// Txn is a transaction in one partition. It covers its producer's batches at the offsets [First, Marker].
type Txn struct{ Producer, First, Marker int64 }

// openTxn is a transaction without a marker.
type openTxn struct {
	producer int64
	first    int64
	seen     event.Time // when OldestOpenAge first saw it, or Never
}

// maxUnstable bounds Table.unstable. Beyond it the last stable offset advances in larger steps.
const maxUnstable = 1024

// currentEpoch returns the highest epoch of the producer's window, markers and open transaction.
func (e *entry) currentEpoch() int16 {
	epoch := max(e.txn.markerEpoch, e.txn.openEpoch)
	if e.n > 0 {
		epoch = max(epoch, e.epoch)
	}
	return epoch
}

func (s *txnState) close() { s.open, s.first, s.openEpoch = false, 0, 0 }

// truncate forgets a marker or the start of a transaction at or after the given offset.
func (s *txnState) truncate(below int64) {
	if s.first >= below {
		s.close()
	}
	if s.markerEnd > below {
		s.markerEnd, s.markerEpoch, s.coordinator = 0, 0, 0
	}
}

// beginTxn opens a transaction at b, unless its producer has one.
func (t *Table) beginTxn(e *entry, b record.Batch) {
	if !e.txn.open {
		e.txn.open, e.txn.first, e.txn.openEpoch = true, b.BaseOffset(), b.ProducerEpoch()
		x := openTxn{e.producer, e.txn.first, event.Never}
		i, _ := slices.BinarySearchFunc(t.open, x, compareOpen)
		t.open = slices.Insert(t.open, i, x)
	}
}

// applyMarker ends the producer's open transaction, if it has one. Recovery passes only the header of a marker that a
// later journal entry discards. Its outcome no longer matters then.
func (t *Table) applyMarker(e *entry, b record.Batch) {
	m, whole := b.Marker()
	s := &e.txn
	s.markerEnd, s.markerEpoch = b.NextOffset(), max(s.markerEpoch, b.ProducerEpoch())
	s.coordinator = max(s.coordinator, m.CoordinatorEpoch)
	if !s.open {
		return
	}
	x := Txn{e.producer, s.first, b.BaseOffset()}
	s.close()
	if i, found := slices.BinarySearchFunc(t.open, openTxn{producer: e.producer, first: x.First}, compareOpen); found {
		t.open = slices.Delete(t.open, i, i+1)
	} else {
		invariant.Violated("P-4: transaction %+v ends, but was not listed as open", x)
	}
	if whole && !m.Commit {
		t.aborted.add(x)
	}
	n := len(t.unstable)
	for n > 0 && t.unstable[n-1].First >= x.First {
		n-- // x holds the last stable offset lower, and for longer
	}
	if n >= maxUnstable {
		n--
		x.First = t.unstable[n].First
	}
	t.unstable = append(t.unstable[:n], x)
}

func compareOpen(a, b openTxn) int {
	return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.producer, b.producer))
}

// searchMarker returns the index of the first transaction whose marker is at or after offset.
func searchMarker(list []Txn, offset int64) int {
	i, _ := slices.BinarySearchFunc(list, offset, func(x Txn, at int64) int { return cmp.Compare(x.Marker, at) })
	return i
}

// LastStable returns the last stable offset for a high watermark: the first offset of the earliest transaction whose
// marker is not below it, or else the high watermark. The result can be below the log start offset.
func (t *Table) LastStable(highWatermark int64) int64 {
	stable := highWatermark
	if len(t.open) > 0 {
		stable = min(stable, t.open[0].first)
	}
	if mutant.Enabled(mutant.TxnStableBeforeCommit) {
		return stable
	}
	if i := searchMarker(t.unstable, highWatermark); i < len(t.unstable) {
		stable = min(stable, t.unstable[i].First)
	}
	return stable
}

// Release drops what is no longer needed once the log starts at start and is committed below committed.
func (t *Table) Release(start, committed int64) {
	t.unstable = t.unstable[searchMarker(t.unstable, committed):]
	t.aborted.list = t.aborted.list[searchMarker(t.aborted.list, start):]
}

// OpenCount returns the number of open transactions.
func (t *Table) OpenCount() int { return len(t.open) }

// Open is a transaction without a marker.
type Open struct {
	Producer event.Producer
	First    int64 // offset of its first batch
}

// OpenOf returns the open transaction of a producer ID, and whether there is one.
func (t *Table) OpenOf(id int64) (x Open, open bool) {
	i, known := t.index[id]
	if !known {
		return Open{}, false
	}
	s := &t.entries[i].txn
	return Open{event.Producer{ID: id, Epoch: s.openEpoch}, s.first}, s.open
}

// OldestOpen returns the open transaction with the lowest first offset, and whether there is one.
func (t *Table) OldestOpen() (x Open, open bool) {
	if len(t.open) == 0 {
		return Open{}, false
	}
	return t.OpenOf(t.open[0].producer)
}

// OpenEpoch returns the epoch of a producer's open transaction, and whether it has one.
func (t *Table) OpenEpoch(id int64) (epoch int16, open bool) {
	if i, known := t.index[id]; known {
		return t.entries[i].txn.openEpoch, t.entries[i].txn.open
	}
	return 0, false
}

// CoordinatorEpoch returns the highest coordinator epoch of a producer's markers, or 0.
func (t *Table) CoordinatorEpoch(id int64) int32 {
	if i, known := t.index[id]; known {
		return t.entries[i].txn.coordinator
	}
	return 0
}

// OldestOpenAge returns the time since this method first saw the oldest open transaction, or 0 if there is none.
// Record timestamps would not do, because stream processors copy them from their input.
func (t *Table) OldestOpenAge(now event.Time) event.Time {
	for i := len(t.open) - 1; i >= 0 && t.open[i].seen == event.Never; i-- {
		t.open[i].seen = now
	}
	if len(t.open) == 0 {
		return 0
	}
	return now - t.open[0].seen
}

// CheckMarker returns CodeNone if a leader may append m. A repeated marker is appended again: it has no effect, and
// its commit proves that of the original.
func (t *Table) CheckMarker(m event.Marker) event.Code {
	i, known := t.index[m.Producer.ID]
	if !known {
		return event.CodeNone
	}
	e := &t.entries[i]
	if mutant.Enabled(mutant.TxnMarkerUnfenced) {
		return event.CodeNone
	}
	if mutant.Enabled(mutant.TxnRepeatedMarkerRejected) {
		if m.Bumped && m.Producer.Epoch == e.currentEpoch() {
			return event.CodeInvalidTxnState
		}
	}
	switch {
	case m.Producer.Epoch < e.currentEpoch(), m.Bumped && e.txn.open && e.txn.openEpoch == m.Producer.Epoch:
		return event.CodeInvalidProducerEpoch
	case 0 <= m.CoordinatorEpoch && m.CoordinatorEpoch < e.txn.coordinator: // an operator's abort has epoch -1
		return event.CodeTxnCoordinatorFenced
	}
	return event.CodeNone
}

// Describe yields the producers, starting with the least recently active.
func (t *Table) Describe() iter.Seq[event.ProducerState] {
	return func(yield func(event.ProducerState) bool) {
		for i := t.oldest; i != none; i = t.entries[i].next {
			e := &t.entries[i]
			s := event.ProducerState{
				Producer:     event.Producer{ID: e.producer, Epoch: e.currentEpoch()},
				LastSequence: -1, LastTimestamp: e.timestamp, CoordinatorEpoch: -1, TxnStart: -1,
			}
			if e.n > 0 && e.epoch == s.Epoch {
				s.LastSequence = e.window[e.n-1].last
			}
			if e.txn.markerEnd > 0 {
				s.CoordinatorEpoch = e.txn.coordinator
			}
			if e.txn.open {
				s.TxnStart = e.txn.first
			}
			if !yield(s) {
				return
			}
		}
	}
}
