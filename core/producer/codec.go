package producer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// The encoding of a table, little-endian: version (1 byte), number of producers (4), then each in the order of its last
// batch, oldest first: producer id (8), epoch (2), run (4), number of batches (1), the first batch's sequence (4), idle
// time (8), and each batch as base offset (8), end offset (8), number of records (4) and log append time (8). Version 1
// has neither time.

const (
	codecVersion = 2
	timeSize     = 8
	entrySize    = 8 + 2 + 4 + 1 + 4 + timeSize
	batchSize    = 8 + 8 + 4 + timeSize
)

// ErrState is wrapped by every error that Load returns.
var ErrState = errors.New("producer state is malformed")

// AppendTo appends the encoding of the table to dst.
func (t *Table) AppendTo(dst []byte) []byte {
	dst = append(dst, codecVersion)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(t.index)))
	for i := t.oldest; i != none; i = t.entries[i].next {
		dst = t.entries[i].appendTo(dst)
	}
	return dst
}

// EncodeBelow encodes the state from batches that end at or before offset, for a replica that will not receive those
// batches. It includes the most recently active producers that fit in maxBytes, and returns nil if there are none.
// complete is false if some did not fit.
func (t *Table) EncodeBelow(offset int64, maxBytes int) (state []byte, complete bool) {
	var kept []entry
	size := 5
	complete = true
	for i := t.newest; i != none; i = t.entries[i].prev {
		e := t.entries[i]
		if e.truncate(offset); e.n == 0 {
			continue
		}
		if size += entrySize + int(e.n)*batchSize; size > maxBytes {
			complete = false
			break
		}
		kept = append(kept, e)
	}
	if len(kept) == 0 {
		return nil, complete
	}
	dst := binary.LittleEndian.AppendUint32([]byte{codecVersion}, uint32(len(kept)))
	for _, e := range slices.Backward(kept) {
		dst = e.appendTo(dst)
	}
	return dst, complete
}

func (e *entry) appendTo(dst []byte) []byte {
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
	return dst
}

// Load replaces the table with the output of AppendTo or EncodeBelow. On error the table is left empty. It allocates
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
	if p[0] < 1 || p[0] > codecVersion {
		return fmt.Errorf("%w: unsupported version %d; this build reads up to %d", ErrState, p[0], codecVersion)
	}
	absent := 0
	if p[0] == 1 {
		absent = timeSize
	}
	n := int64(binary.LittleEndian.Uint32(p[1:]))
	p = p[5:]
	if n*int64(entrySize+batchSize-2*absent) > int64(len(p)) {
		return fmt.Errorf("%w: %d producers do not fit in %d bytes", ErrState, n, len(p))
	}
	for range n {
		var e entry
		var ok bool
		if p, ok = e.load(p, absent); !ok {
			return fmt.Errorf("%w: invalid entry for producer %d", ErrState, e.producer)
		}
		if _, twice := t.index[e.producer]; twice {
			return fmt.Errorf("%w: duplicate producer %d", ErrState, e.producer)
		}
		t.link(t.add(e))
	}
	if len(p) > 0 {
		return fmt.Errorf("%w: %d trailing bytes", ErrState, len(p))
	}
	return nil
}

// load decodes one producer from the front of p, rejecting state that would violate P-1. absent is the number of bytes
// that the encoding's version lacks at the end of the entry header and of each batch.
func (e *entry) load(p []byte, absent int) (rest []byte, ok bool) {
	if len(p) < entrySize-absent {
		return nil, false
	}
	e.producer = int64(binary.LittleEndian.Uint64(p))
	e.epoch = int16(binary.LittleEndian.Uint16(p[8:]))
	e.run = int64(binary.LittleEndian.Uint32(p[10:]))
	e.n = p[14]
	first := int32(binary.LittleEndian.Uint32(p[15:]))
	e.idle = optionalTime(p[entrySize-timeSize : entrySize-absent])
	p = p[entrySize-absent:]
	if e.producer < 0 || e.epoch < 0 || first < 0 || e.n == 0 || e.n > Window || e.idle < active ||
		len(p) < int(e.n)*(batchSize-absent) {
		return nil, false
	}
	covered, at := int64(0), int64(0)
	for i := range e.window[:e.n] {
		w := &e.window[i]
		w.base = int64(binary.LittleEndian.Uint64(p))
		w.end = int64(binary.LittleEndian.Uint64(p[8:]))
		count := int64(int32(binary.LittleEndian.Uint32(p[16:])))
		w.time = optionalTime(p[batchSize-timeSize : batchSize-absent])
		p = p[batchSize-absent:]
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

// optionalTime decodes a time field, or returns -1 if it is absent.
func optionalTime(p []byte) int64 {
	if len(p) == 0 {
		return -1
	}
	return int64(binary.LittleEndian.Uint64(p))
}
