package producer

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// DefaultLimit is the default number of producers per table, which takes about 3 MiB.
const DefaultLimit = 16384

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
}

// New returns an empty table that holds at most limit producers.
func New(limit int) *Table {
	t := &Table{limit: max(limit, 1)}
	t.Reset()
	return t
}

// Reset empties the table.
func (t *Table) Reset() {
	t.index = make(map[int64]int32)
	t.entries, t.free = nil, nil
	t.oldest, t.newest = none, none
}

// Keep drops the state from batches that end after the given offset. The caller must reapply any of them that
// remain in the log.
func (t *Table) Keep(below int64) {
	for i := t.oldest; i != none; {
		e := &t.entries[i]
		next := e.next
		if e.truncate(below); e.n == 0 {
			t.remove(i)
		}
		i = next
	}
}

// Len returns the number of producers.
func (t *Table) Len() int { return len(t.index) }

// Evicted returns the number of producers evicted since the table was created.
func (t *Table) Evicted() int64 { return t.evicted }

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

// Apply records an appended batch, even one that Check would reject.
func (t *Table) Apply(b record.Batch) {
	if b.ProducerID() < 0 || b.Control() || b.BaseSequence() < 0 {
		return
	}
	i, known := t.index[b.ProducerID()]
	if known {
		t.unlink(i)
	} else {
		i = t.add(entry{producer: b.ProducerID(), epoch: -1})
	}
	e := &t.entries[i]
	e.apply(b)
	e.touched = true
	t.link(i)
}

// Expire removes the producers that have been idle for longer than age, and returns how many. now and age are
// milliseconds on any monotonic clock. Idle time starts at the first Expire after a producer's last batch; record
// timestamps are ignored because clients control them.
func (t *Table) Expire(now, age int64) (expired int) {
	for i := t.oldest; i != none; {
		e := &t.entries[i]
		next := e.next
		switch {
		case e.touched:
			e.touched, e.seen = false, now
		case now-e.seen > age:
			t.remove(i)
			expired++
		}
		i = next
	}
	return expired
}

// add stores e, evicting the oldest producer if the table is full. The caller must link it.
func (t *Table) add(e entry) int32 {
	if len(t.index) >= t.limit {
		t.remove(t.oldest)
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
	return i
}

func (t *Table) remove(i int32) {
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

func accept() Verdict { return Verdict{Kind: Append, Base: -1, End: -1} }

func reject(code event.Code) Verdict { return Verdict{Kind: Reject, Code: code, Base: -1, End: -1} }
