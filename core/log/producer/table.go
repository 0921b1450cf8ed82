package producer

import (
	"iter"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// DefaultLimit is the default number of producers per partition. Each takes about 280 bytes.
const DefaultLimit = 250_000

// none marks the end of the LRU list.
const none int32 = -1

// Table holds the producer state of one partition. Create it with New.
type Table struct {
	limit   int
	index   map[int64]int32 // producer ID -> index in entries
	entries []entry
	free    []int32
	// Ends of the LRU list, ordered by last write. The oldest is evicted first (P-3).
	oldest, newest int32
	evicted        int64
	checkedAt      int64 // time of the last Expire, or -1

	open          []openTxn // by first offset
	unstable      []Txn     // ended transactions whose markers may be uncommitted; both offsets increase
	aborted       abortedIndex
	transactional bool // see Transactional

	cursor  int64 // of the page that was loaded
	missing int64 // see Missing
}

// New returns an empty table that holds at most limit producers.
func New(limit int) *Table {
	t := &Table{limit: max(limit, 1), aborted: abortedIndex{limit: DefaultAbortedLimit}}
	t.Reset()
	return t
}

// Reset empties the table.
func (t *Table) Reset() {
	*t = Table{limit: t.limit, evicted: t.evicted, checkedAt: -1, aborted: abortedIndex{limit: t.aborted.limit}}
	t.resetEntries()
}

func (t *Table) resetEntries() {
	t.index = make(map[int64]int32)
	t.entries, t.free = nil, nil
	t.oldest, t.newest = none, none
}

// Keep drops the state from batches that end after the given offset. The caller must reapply any of them that
// remain in the log.
func (t *Table) Keep(below int64) {
	t.open = slices.DeleteFunc(t.open, func(x openTxn) bool { return x.first >= below })
	t.unstable = t.unstable[:searchMarker(t.unstable, below)]
	t.aborted.truncate(below)
	for i := t.oldest; i != none; {
		e := &t.entries[i]
		next := e.next
		e.truncate(below)
		if e.isEmpty() {
			t.remove(i)
		}
		i = next
	}
}

// Len returns the number of producers.
func (t *Table) Len() int { return len(t.entries) - len(t.free) }

// Has reports whether the table has state for a producer ID.
func (t *Table) Has(id int64) bool {
	_, known := t.index[id]
	return known
}

// HasSequence reports whether the table knows a sequence number of a producer ID.
func (t *Table) HasSequence(id int64) bool {
	i, known := t.index[id]
	return known && t.entries[i].n > 0
}

// Transactional reports whether a transactional batch was ever applied.
func (t *Table) Transactional() bool { return t.transactional }

// TakeEvicted returns the number of producers evicted since the last call.
func (t *Table) TakeEvicted() int64 {
	n := t.evicted
	t.evicted = 0
	return n
}

// Batch is a batch in a producer's window. It covers offsets [Base, End).
type Batch struct {
	Producer  int64
	Epoch     int16
	Sequence  int32 // of its first record
	Base, End int64
}

// Batches yields every window in offset order, starting with the least recently active producer.
func (t *Table) Batches() iter.Seq[Batch] {
	return func(yield func(Batch) bool) {
		for i := t.oldest; i != none; i = t.entries[i].next {
			e := &t.entries[i]
			for _, w := range e.window[:e.n] {
				if !yield(Batch{e.producer, e.epoch, w.first, w.base, w.end}) {
					return
				}
			}
		}
	}
}

// Kind is the action to take for a batch.
type Kind uint8

// Kinds of verdicts.
const (
	Append    Kind = iota // append the batch
	Duplicate             // do not append; respond with Code and Base once End is committed
	Reject                // do not append; respond with Code
)

// Verdict is the result of Check. For a Duplicate, Base is the original base offset, or -1 with CodeDuplicateSequence
// if that is no longer known, and the original is committed once the high watermark reaches End. For other kinds Base
// and End are -1.
type Verdict struct {
	Kind Kind
	Code event.Code
	Base int64
	End  int64
	// LogAppendTime is the time that the leader assigned to the original, in Unix milliseconds, or -1.
	LogAppendTime int64
}

// Check decides what to do with a client's batch, without changing the table. A batch with no producer ID is always
// appended.
func (t *Table) Check(b record.Batch) Verdict {
	if b.ProducerID() < 0 {
		return accept()
	}
	i, known := t.index[b.ProducerID()]
	if !known {
		return accept()
	}
	return t.entries[i].check(b)
}

// LastOffset returns the offset of the last record of a producer for which Check has found a sequence out of order.
func (t *Table) LastOffset(producer int64) int64 {
	e := &t.entries[t.index[producer]]
	return e.window[e.n-1].end - 1
}

// Apply records an appended batch, even one that Check would reject.
func (t *Table) Apply(b record.Batch) {
	if b.ProducerID() < 0 || !b.Transactional() && (b.Control() || b.BaseSequence() < 0) {
		return
	}
	i, known := t.index[b.ProducerID()]
	switch {
	case known:
		t.unlink(i)
	case b.Control() && len(t.index) >= t.limit:
		return // a leader cannot reject a marker, so it must not evict a producer
	default:
		i = t.add(entry{producer: b.ProducerID()})
	}
	e := &t.entries[i]
	if b.Control() {
		t.applyMarker(e, b)
	} else if b.BaseSequence() >= 0 {
		e.apply(b)
	}
	if b.Transactional() && !b.Control() {
		t.transactional = true
		t.beginTxn(e, b)
	}
	e.timestamp = b.MaxTimestamp()
	t.link(i)
	if mutant.Enabled(mutant.ActiveProducerExpires) {
		if known {
			return
		}
	}
	e.idle = active
}

// Expire removes the producers that have been idle for longer than age, and returns how many. now and age are
// milliseconds on any monotonic clock. Idle time starts at the first Expire after a producer's last batch; record
// timestamps are ignored because clients control them. A producer with an open transaction is not idle.
//
// Idle time is part of the encoding, so it accumulates across restarts. Time during which no table held the state
// does not count.
func (t *Table) Expire(now, age int64) (expired int) {
	elapsed := int64(0)
	if t.checkedAt >= 0 {
		elapsed = now - t.checkedAt
	}
	t.checkedAt = now
	for i := t.oldest; i != none; {
		e := &t.entries[i]
		next := e.next
		switch {
		case e.idle == active || e.txn.open:
			e.idle = 0
		case e.idle > age-elapsed:
			t.remove(i)
			expired++
		default:
			e.idle += elapsed
		}
		i = next
	}
	if len(t.free) > len(t.index) {
		t.shrink()
	}
	return expired
}

// shrink releases the memory of removed producers.
func (t *Table) shrink() {
	old := *t
	t.resetEntries()
	for i := old.oldest; i != none; i = old.entries[i].next {
		t.link(t.add(old.entries[i]))
	}
}

// add stores e, evicting the oldest producer without an open transaction if the table is full. The caller must link
// it.
func (t *Table) add(e entry) int32 {
	if len(t.index) >= t.limit && len(t.open) < len(t.index) {
		victim := t.oldest
		for t.entries[victim].txn.open {
			victim = t.entries[victim].next
		}
		t.remove(victim)
		t.evicted++
	}
	var i int32
	if n := len(t.free); n > 0 {
		i, t.free = t.free[n-1], t.free[:n-1]
		t.entries[i] = e
	} else {
		i = int32(len(t.entries))
		t.entries = append(t.entries, e)
	}
	t.index[e.producer] = i
	if len(t.index) != t.Len() {
		invariant.Violated("P-5: %d IDs have %d entries after adding producer %d", len(t.index), t.Len(), e.producer)
	}
	return i
}

func (t *Table) remove(i int32) {
	if e := &t.entries[i]; e.txn.open {
		invariant.Violated("P-3: removal of producer %d with a transaction open from offset %d",
			e.producer, e.txn.first)
	}
	t.unlink(i)
	delete(t.index, t.entries[i].producer)
	t.free = append(t.free, i)
}

// link makes entry i the newest.
func (t *Table) link(i int32) {
	t.entries[i].prev, t.entries[i].next = t.newest, none
	if t.newest == none {
		t.oldest = i
	} else {
		t.entries[t.newest].next = i
	}
	t.newest = i
}

func (t *Table) unlink(i int32) {
	e := &t.entries[i]
	if e.prev == none {
		t.oldest = e.next
	} else {
		t.entries[e.prev].next = e.next
	}
	if e.next == none {
		t.newest = e.prev
	} else {
		t.entries[e.next].prev = e.prev
	}
}

func accept() Verdict { return Verdict{Kind: Append, Base: -1, End: -1, LogAppendTime: -1} }

func reject(code event.Code) Verdict {
	return Verdict{Kind: Reject, Code: code, Base: -1, End: -1, LogAppendTime: -1}
}
