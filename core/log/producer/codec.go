package producer

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// docs/internals/formats/checkpoint.md describes the encoding.
const (
	codecVersion  = 3
	headerSize    = 1 + 4
	timeSize      = 8
	entrySize     = 8 + 2 + 4 + 1 + 4 + timeSize
	batchSize     = 8 + 8 + 4 + timeSize
	extensionSize = timeSize + 1
	txnStateSize  = 8 + 8 + 4 + 2 + 2
	trailerSize   = 1 + 4*8 + 2*4 // with empty lists
	txnSize       = 3 * 8
)

// Flags of an extension or a trailer.
const (
	flagPresent = 1 << iota // the remaining fields follow; otherwise they are all zero
	flagTxn                 // the producer has an open transaction, or the table is Transactional
)

// ErrState is wrapped by every error that Load returns.
var ErrState = errors.New("producer state is malformed")

// AppendTo appends the encoding of the table to dst.
func (t *Table) AppendTo(dst []byte) []byte {
	size, listed, open := headerSize+trailerSize, 0, 0
	for i := t.oldest; i != none; i = t.entries[i].next {
		size += t.entries[i].encodedSize()
		listed++
		if t.entries[i].txn.open {
			open++
		}
	}
	if open > len(t.open) {
		invariant.Violated("P-4: %d transactions are open, but %d are listed", open, len(t.open))
	}
	if listed != len(t.index) {
		invariant.Violated("P-6: %d of %d producers are listed", listed, len(t.index))
	}
	dst = appendHeader(slices.Grow(dst, size), len(t.index))
	for i := t.oldest; i != none; i = t.entries[i].next {
		dst = t.entries[i].appendTo(dst)
	}
	return t.appendTrailer(dst)
}

func appendHeader(dst []byte, producers int) []byte {
	return binary.LittleEndian.AppendUint32(append(dst, codecVersion), uint32(producers))
}

func appendFlags(dst []byte, txn bool) []byte {
	if txn {
		return append(dst, flagPresent|flagTxn)
	}
	return append(dst, flagPresent)
}

func appendInts(dst []byte, values ...int64) []byte {
	for _, v := range values {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(v))
	}
	return dst
}

// readInts is the inverse of appendInts for values that cannot be negative.
func readInts(p []byte, values ...*int64) (rest []byte, ok bool) {
	for _, v := range values {
		if len(p) < 8 {
			return nil, false
		}
		*v, p = int64(binary.LittleEndian.Uint64(p)), p[8:]
		if *v < 0 {
			return nil, false
		}
	}
	return p, true
}

func (t *Table) hasTrailer() bool { return t.transactional || t.cursor > 0 || t.missing > 0 }

func (t *Table) appendTrailer(dst []byte) []byte {
	if !t.hasTrailer() {
		return append(dst, 0)
	}
	a := t.aborted
	if mutant.Enabled(mutant.TxnAbortedUnsaved) {
		a.list = nil
	}
	dst = appendInts(appendFlags(dst, t.transactional), t.cursor, t.missing, a.omittedEnd, a.omittedSpan)
	for _, list := range [][]Txn{t.unstable, a.list} {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(list)))
		for _, x := range list {
			dst = appendInts(dst, x.Producer, x.First, x.Marker)
		}
	}
	return dst
}

func (t *Table) loadTrailer(p []byte) (rest []byte, ok bool) {
	if len(p) > 0 && p[0] == 0 {
		return p[1:], true
	}
	if len(p) == 0 || p[0]&^flagTxn != flagPresent {
		return nil, false
	}
	t.transactional = p[0]&flagTxn != 0
	p, _ = readInts(p[1:], &t.cursor, &t.missing, &t.aborted.omittedEnd, &t.aborted.omittedSpan)
	for _, list := range []*[]Txn{&t.unstable, &t.aborted.list} {
		if len(p) < 4 || int64(binary.LittleEndian.Uint32(p))*txnSize > int64(len(p)) {
			return nil, false
		}
		*list, p = make([]Txn, binary.LittleEndian.Uint32(p)), p[4:]
		last := int64(0)
		for i := range *list {
			x := &(*list)[i]
			p, ok = readInts(p, &x.Producer, &x.First, &x.Marker)
			if !ok || x.Marker <= max(x.First, last) {
				return nil, false
			}
			last = x.Marker
		}
	}
	byFirst := func(a, b Txn) int { return cmp.Compare(a.First, b.First) }
	return p, t.hasTrailer() && slices.IsSortedFunc(t.unstable, byFirst)
}

func (e *entry) encodedSize() int {
	size := entrySize + int(e.n)*batchSize + extensionSize
	if e.txn != (txnState{}) {
		size += txnStateSize
	}
	return size
}

func (e *entry) appendExtension(dst []byte) []byte {
	s := e.txn
	if mutant.Enabled(mutant.TxnOpenUnsaved) {
		s.close()
	}
	dst = appendInts(dst, e.timestamp)
	if s == (txnState{}) {
		return append(dst, 0)
	}
	dst = appendInts(appendFlags(dst, s.open), s.first, s.markerEnd)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(s.coordinator))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(s.markerEpoch))
	return binary.LittleEndian.AppendUint16(dst, uint16(s.openEpoch))
}

func (e *entry) loadExtension(p []byte) (rest []byte, ok bool) {
	if len(p) < extensionSize {
		return nil, false
	}
	e.timestamp = int64(binary.LittleEndian.Uint64(p))
	flags, s := p[timeSize], &e.txn
	p = p[extensionSize:]
	if flags == 0 {
		return p, true
	}
	p, _ = readInts(p, &s.first, &s.markerEnd)
	if len(p) < 8 || flags&^flagTxn != flagPresent {
		return nil, false
	}
	s.open, s.coordinator = flags&flagTxn != 0, int32(binary.LittleEndian.Uint32(p))
	s.markerEpoch, s.openEpoch = int16(binary.LittleEndian.Uint16(p[4:])), int16(binary.LittleEndian.Uint16(p[6:]))
	return p[8:], s.open || s.markerEnd > 0
}

func (e *entry) appendTo(dst []byte) []byte {
	e.checkWindow() // The encoding has only the first sequence number, so it would hide a gap.
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.producer))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(e.epoch))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(e.run))
	dst = append(dst, e.n)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(e.window[0].first))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.idle))
	for _, w := range e.window[:e.n] {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(w.base))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(w.end))
		dst = binary.LittleEndian.AppendUint32(dst, uint32(distance(w.first, w.last)+1))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(w.time))
	}
	return e.appendExtension(dst)
}

// Load replaces the table with the output of AppendTo or Page. On error the table is left empty. It allocates
// in proportion to len(p).
func (t *Table) Load(p []byte) error {
	t.Reset()
	if err := t.load(p); err != nil {
		t.Reset()
		return err
	}
	return nil
}

func (t *Table) load(p []byte) error {
	if len(p) < 5 {
		return fmt.Errorf("%w: only %d bytes", ErrState, len(p))
	}
	if p[0] != codecVersion {
		return fmt.Errorf("%w: unsupported version %d; this build reads %d", ErrState, p[0], codecVersion)
	}
	n := int64(binary.LittleEndian.Uint32(p[1:]))
	p = p[5:]
	if n*int64(entrySize+batchSize) > int64(len(p)) {
		return fmt.Errorf("%w: %d producers do not fit in %d bytes", ErrState, n, len(p))
	}
	for range n {
		e := entry{timestamp: -1}
		var ok bool
		p, ok = e.load(p)
		if ok {
			p, ok = e.loadExtension(p)
		}
		if !ok || e.isEmpty() {
			return fmt.Errorf("%w: invalid entry for producer %d", ErrState, e.producer)
		}
		if _, twice := t.index[e.producer]; twice {
			return fmt.Errorf("%w: duplicate producer %d", ErrState, e.producer)
		}
		t.link(t.add(e))
		if e.txn.open {
			t.open = append(t.open, openTxn{e.producer, e.txn.first, event.Never})
		}
	}
	slices.SortFunc(t.open, compareOpen)
	p, ok := t.loadTrailer(p)
	if !ok {
		return fmt.Errorf("%w: invalid list of transactions", ErrState)
	}
	if len(p) > 0 {
		return fmt.Errorf("%w: %d trailing bytes", ErrState, len(p))
	}
	return nil
}

// load decodes one producer from the front of p, rejecting state that would violate P-1.
func (e *entry) load(p []byte) (rest []byte, ok bool) {
	if len(p) < entrySize {
		return nil, false
	}
	e.producer = int64(binary.LittleEndian.Uint64(p))
	e.epoch = int16(binary.LittleEndian.Uint16(p[8:]))
	e.run = int64(binary.LittleEndian.Uint32(p[10:]))
	e.n = p[14]
	first := int32(binary.LittleEndian.Uint32(p[15:]))
	e.idle = int64(binary.LittleEndian.Uint64(p[entrySize-timeSize:]))
	p = p[entrySize:]
	if e.producer < 0 || e.epoch < 0 || first < 0 || e.n > Window || e.idle < active || len(p) < int(e.n)*batchSize {
		return nil, false
	}
	e.window[0].first = first
	covered, at := int64(0), int64(0)
	for i := range e.window[:e.n] {
		w := &e.window[i]
		w.base = int64(binary.LittleEndian.Uint64(p))
		w.end = int64(binary.LittleEndian.Uint64(p[8:]))
		count := int64(int32(binary.LittleEndian.Uint32(p[16:])))
		w.time = int64(binary.LittleEndian.Uint64(p[batchSize-timeSize:]))
		p = p[batchSize:]
		if count < 1 || w.base < at || w.end-w.base != count {
			return nil, false
		}
		w.first = first
		w.last = int32((int64(first) + count - 1) & 0x7fffffff)
		first, at = nextSequence(w.last), w.end
		covered += count
	}
	return p, e.run <= maxRun && e.run >= min(covered, maxRun)
}
