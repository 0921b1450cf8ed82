package producer

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Window is the number of batches kept per producer. It equals the in-flight limit of an idempotent producer.
const Window = 5

// entry is the state of one producer. Its window is empty if it has only markers or batches without sequences.
type entry struct {
	producer int64
	epoch    int16 // of the window
	n        uint8 // batches in the window
	// run is the number of contiguous sequence numbers, ending with the latest, that are known to be appended.
	run        int64
	window     [Window]batch // oldest first
	idle       int64         // milliseconds since the first Expire after the last batch, or active
	timestamp  int64         // largest timestamp of the last batch, in milliseconds, or -1
	txn        txnState
	prev, next int32
}

func (e *entry) isEmpty() bool { return e.n == 0 && e.txn == txnState{} }

// active is the idle time of a producer that has written since the last Expire.
const active = -1

// batch is one remembered batch.
type batch struct {
	first int32 // sequence of its first record
	last  int32 // sequence of its last record: below first where the batch wraps
	base  int64 // offset of its first record
	end   int64 // offset after its last record
	time  int64 // log append time, or -1
}

// check applies the rules in the package documentation to a known producer.
func (e *entry) check(b record.Batch) Verdict {
	switch {
	case b.ProducerEpoch() < e.currentEpoch():
		return reject(event.CodeInvalidProducerEpoch)
	case e.txn.open && !b.Transactional():
		return reject(event.CodeInvalidTxnState)
	case e.n == 0: // the window may have expired before a marker recreated the entry
		return accept()
	case b.ProducerEpoch() > e.epoch:
		if b.BaseSequence() != 0 {
			return reject(event.CodeOutOfOrderSequence)
		}
		return accept()
	case b.BaseSequence() == nextSequence(e.window[e.n-1].last):
		return accept()
	}
	e.checkWindow() // A wrong window could acknowledge a batch that was never appended.
	for _, w := range e.window[:e.n] {
		if w.first == b.BaseSequence() && w.last == b.LastSequence() {
			return Verdict{Kind: Duplicate, Base: w.base, End: w.end, LogAppendTime: w.time}
		}
	}
	if e.appendedBeforeWindow(b) {
		return Verdict{
			Kind: Duplicate, Code: event.CodeDuplicateSequence, Base: -1, End: e.window[0].base, LogAppendTime: -1,
		}
	}
	return reject(event.CodeOutOfOrderSequence)
}

// checkWindow checks P-1.
func (e *entry) checkWindow() {
	for i := 1; i < int(e.n); i++ {
		if !e.window[i-1].precedes(e.window[i]) {
			invariant.Violated("P-1: producer %d has batch %+v after %+v", e.producer, e.window[i], e.window[i-1])
		}
	}
}

// appendedBeforeWindow reports whether all of b lies between the first known sequence and the window.
func (e *entry) appendedBeforeWindow(b record.Batch) bool {
	back := distance(b.BaseSequence(), e.window[e.n-1].last) + 1 // records from the first of b to the last known
	window := distance(e.window[0].first, e.window[e.n-1].last) + 1
	return back <= e.run && back-int64(b.LastOffsetDelta())-1 >= window
}

// apply adds a batch to the window.
func (e *entry) apply(b record.Batch) {
	w := batch{first: b.BaseSequence(), last: b.LastSequence(), base: b.BaseOffset(), end: b.NextOffset(), time: -1}
	if b.LogAppendTime() {
		w.time = b.MaxTimestamp()
	}
	e.push(b.ProducerEpoch(), w)
}

// push adds w to the window. A sequence gap or a different epoch starts a new run (P-1).
func (e *entry) push(epoch int16, w batch) {
	if e.n > 0 && (epoch != e.epoch || !e.window[e.n-1].precedes(w)) {
		e.n, e.run = 0, 0
	}
	e.epoch = epoch
	size := Window
	if mutant.Enabled(mutant.DedupWindow) {
		size--
	}
	if int(e.n) >= size {
		copy(e.window[:], e.window[1:e.n])
		e.n--
	}
	e.window[e.n] = w
	e.n++
	// Beyond half of the sequence space older and newer cannot be told apart.
	e.run = min(e.run+w.end-w.base, maxRun)
}

// truncate drops the batches that end after the given offset.
func (e *entry) truncate(below int64) {
	if mutant.Enabled(mutant.LastBatchUninherited) {
		below--
	}
	e.txn.truncate(below)
	kept, all := int64(0), int64(0)
	n := uint8(0)
	for _, w := range e.window[:e.n] {
		all += w.end - w.base
		if w.end <= below {
			n, kept = n+1, all
		}
	}
	e.n, e.run = n, max(e.run-(all-kept), min(kept, maxRun))
	if n == 0 {
		e.run = 0
	}
}

// precedes reports whether b continues the sequence of w at a later offset.
func (w *batch) precedes(b batch) bool {
	return b.first == nextSequence(w.last) && b.base >= w.end
}

// maxRun caps entry.run at half of the sequence space.
const maxRun = 1 << 30

// nextSequence returns the sequence number after s, wrapping to 0.
func nextSequence(s int32) int32 {
	if mutant.Enabled(mutant.SequenceUnwrapped) {
		return s + 1
	}
	return (s + 1) & 0x7fffffff
}

// distance returns to - from, modulo 2^31.
func distance(from, to int32) int64 { return int64((to - from) & 0x7fffffff) }
