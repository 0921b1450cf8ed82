package producer

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// DefaultAbortedLimit is the default size of a partition's index of aborted transactions. Each takes 24 bytes.
const DefaultAbortedLimit = 4096

// abortedIndex lists aborted transactions in marker order. When it is full it omits the shorter half, whose markers a
// reader finds a short way after their data.
type abortedIndex struct {
	limit int
	list  []Txn
	// Every omitted transaction has its marker below omittedEnd, at most omittedSpan offsets after its first batch.
	omittedEnd, omittedSpan int64
}

// SetAbortedLimit changes the size of the index of aborted transactions from DefaultAbortedLimit.
func (t *Table) SetAbortedLimit(n int) { t.aborted.limit = max(n, 1) }

func (a *abortedIndex) add(x Txn) {
	if len(a.list) >= a.limit {
		spans := make([]int64, len(a.list))
		for i, x := range a.list {
			spans[i] = x.Marker - x.First
		}
		slices.Sort(spans)
		median := spans[(len(spans)-1)/2]
		a.omittedEnd, a.omittedSpan = a.list[len(a.list)-1].Marker+1, max(a.omittedSpan, median)
		a.list = slices.DeleteFunc(a.list, func(x Txn) bool { return x.Marker-x.First <= median })
	}
	a.list = append(a.list, x)
}

func (a *abortedIndex) truncate(below int64) {
	a.list, a.omittedEnd = a.list[:searchMarker(a.list, below)], min(a.omittedEnd, below)
}

// HasAbortedFrom reports whether a batch at or after offset may belong to an aborted transaction.
func (t *Table) HasAbortedFrom(offset int64) bool {
	a := &t.aborted
	return offset < a.omittedEnd || len(a.list) > 0 && offset <= a.list[len(a.list)-1].Marker
}

// Aborted is a list of aborted transactions, ordered by producer and then by offset.
type Aborted []Txn

func compareTxns(a, b Txn) int {
	return cmp.Or(cmp.Compare(a.Producer, b.Producer), cmp.Compare(a.Marker, b.Marker))
}

func (a Aborted) find(b record.Batch) (i int, found bool) {
	i, _ = slices.BinarySearchFunc(a, Txn{Producer: b.ProducerID(), Marker: b.BaseOffset()}, compareTxns)
	return i, i < len(a) && b.Transactional() && a[i].Producer == b.ProducerID() && a[i].First <= b.BaseOffset()
}

// Contains reports whether b belongs to one of the transactions.
func (a Aborted) Contains(b record.Batch) bool {
	_, found := a.find(b)
	return found
}

// ForFetch returns the list for a Fetch response that holds pieces. It has one entry for each transaction with records
// in pieces, at the first batch that has any, in offset order. a may be in any order, and is sorted.
//
// KafkaJS takes at most one entry per record. If several were due at once, one could take effect after its marker, and
// hide the producer's next transaction. The list stays valid if the response later loses batches at its end.
func (a Aborted) ForFetch(pieces [][]byte) (list []event.AbortedTxn) {
	if len(a) == 0 {
		return nil
	}
	slices.SortFunc(a, compareTxns)
	listed := make([]bool, len(a))
	for b := range record.Batches(pieces) {
		if i, found := a.find(b); found && !listed[i] && !b.Control() && b.Count() > 0 {
			listed[i] = true
			list = append(list, event.AbortedTxn{ProducerID: b.ProducerID(), First: b.BaseOffset()})
		}
	}
	return list
}

// Search finds the aborted transactions of a run of batches. Until Next reports that it is complete, the caller passes
// the batches that follow to Continue.
type Search struct {
	found   Aborted
	pending map[int64]int64 // first offset, by producer, of transactions that the index may omit; never iterated
	next    int64           // offset after the last batch seen
	end     int64           // a pending transaction that is aborted has its marker below this offset
}

// SearchAborted starts a search for consecutive batches below the last stable offset. It finds only transactions that
// have a batch among them. Compaction may have removed the marker of any other, and a consumer would then discard
// the producer's next transaction.
func (t *Table) SearchAborted(pieces [][]byte) *Search {
	a, s := &t.aborted, &Search{pending: map[int64]int64{}}
	from := int64(record.MaxOffset)
	for b := range record.Batches(pieces) {
		from, s.next = min(from, b.BaseOffset()), b.NextOffset()
	}
	var indexed Aborted
	for _, x := range a.list[searchMarker(a.list, from):] {
		if x.First < s.next {
			indexed = append(indexed, x)
		}
	}
	slices.SortFunc(indexed, compareTxns)
	listed := make([]bool, len(indexed))
	for b := range record.Batches(pieces) {
		switch i, found := indexed.find(b); {
		case found:
			if !listed[i] {
				listed[i], s.found = true, append(s.found, indexed[i])
			}
		case b.Control():
			s.resolve(b)
		case b.Transactional() && b.BaseOffset() < a.omittedEnd:
			if _, known := s.pending[b.ProducerID()]; !known {
				s.pending[b.ProducerID()] = b.BaseOffset()
				s.end = min(b.BaseOffset()+a.omittedSpan+1, a.omittedEnd)
			}
		}
	}
	return s
}

func (s *Search) resolve(marker record.Batch) {
	id := marker.ProducerID()
	if first, known := s.pending[id]; known {
		delete(s.pending, id)
		if m, ok := marker.Marker(); ok && !m.Commit {
			s.found = append(s.found, Txn{id, first, marker.BaseOffset()})
		}
	}
}

// Next returns the offset of the next batch for Continue. more is false if the search is complete.
func (s *Search) Next() (offset int64, more bool) {
	return s.next, len(s.pending) > 0 && s.next < s.end
}

// Continue looks for markers in the batches that follow those seen so far.
func (s *Search) Continue(pieces [][]byte) {
	for b := range record.Batches(pieces) {
		s.next = b.NextOffset()
		if b.Control() {
			s.resolve(b)
		}
	}
}

// Result returns the transactions that a complete search has found.
func (s *Search) Result() Aborted {
	slices.SortFunc(s.found, compareTxns)
	return s.found
}

// Among returns the transactions that have a batch in pieces, each once. a may be in any order, and is sorted. If a
// transaction is listed several times, the lowest first offset applies.
func (a Aborted) Among(pieces [][]byte) (found Aborted) {
	if len(a) == 0 {
		return nil
	}
	slices.SortFunc(a, func(x, y Txn) int { return cmp.Or(compareTxns(x, y), cmp.Compare(x.First, y.First)) })
	listed := make([]bool, len(a))
	for b := range record.Batches(pieces) {
		if i, ok := a.find(b); ok && !listed[i] {
			listed[i], found = true, append(found, a[i])
		}
	}
	return found
}
