package producer

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
)

// A replica whose log starts above offset 0 inherits the state of the earlier batches in pages. A page is an encoded
// table that holds a range of producer IDs. A cursor is the lowest ID of a range plus one, so that 0 can mean "none".
// The cursor is part of the receiver's state, so a transfer survives a restart, and any leader can continue it.

// Missing returns the cursor of the next page that the table needs, or 0 if it is complete.
func (t *Table) Missing() int64 { return t.missing }

// ExpectPages makes an empty table ask for every producer.
func (t *Table) ExpectPages() { t.missing = 1 }

// Page encodes the state from batches that end at or before offset, in at most maxBytes. A cursor of 0 selects the
// first page, which is for Load and is nil if there is no such state. Later pages are for Merge. The result is empty,
// but not nil, if nothing fits.
//
// Open transactions are left out. The receiver never serves their earlier batches, and a later one opens them again.
func (t *Table) Page(offset, cursor int64, maxBytes int) []byte {
	page := Table{cursor: cursor}
	if cursor == 0 {
		page.missing = t.missing
	}
	each := func(f func(e *entry)) {
		var e entry
		for i := t.oldest; i != none; i = t.entries[i].next {
			if id := t.entries[i].producer; id < cursor-1 || page.missing > 0 && id >= page.missing-1 {
				continue
			}
			e = t.entries[i]
			e.txn.close()
			e.truncate(offset)
			if !e.isEmpty() {
				f(&e)
			}
		}
	}
	type candidate struct {
		id   int64
		size int
	}
	var all []candidate
	each(func(e *entry) { all = append(all, candidate{e.producer, e.encodedSize()}) })
	if len(all) == 0 && cursor == 0 && page.missing == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(a.id, b.id) })
	size := headerSize + trailerSize
	if size > maxBytes {
		return []byte{}
	}
	for _, c := range all {
		if size+c.size > maxBytes {
			page.missing = min(c.id, maxCursor-1) + 1
			break
		}
		size += c.size
	}
	dst, n := make([]byte, headerSize, size), 0
	each(func(e *entry) { dst, n = e.appendTo(dst), n+1 })
	appendHeader(dst[:0], n)
	dst = page.appendTrailer(dst)
	if len(dst) > maxBytes {
		invariant.Violated("P-7: the page at cursor %d has %d bytes, but the limit is %d", cursor, len(dst), maxBytes)
	}
	return dst
}

const maxCursor = 1<<63 - 1

// IsFirstPage reports whether p can be the result of Page for the given offset and a cursor of 0. State from another
// broker must pass this before Load: a transaction in it would hold back the last stable offset, or hide records.
func IsFirstPage(p []byte, offset int64) bool {
	page := New(len(p))
	if page.Load(p) != nil || page.cursor != 0 || len(page.open)+len(page.unstable) > 0 || page.HasAbortedFrom(0) {
		return false
	}
	return !slices.ContainsFunc(page.entries, func(e entry) bool {
		return e.txn.markerEnd > offset || e.n > 0 && e.window[e.n-1].end > offset
	})
}

// Merge adds a page. ok is false, and nothing changes, unless it is valid and the one that Missing asks for.
func (t *Table) Merge(p []byte) (complete, ok bool) {
	page := New(len(p))
	if page.Load(p) != nil || t.missing == 0 || page.cursor != t.missing {
		return false, false
	}
	for i := page.oldest; i != none; i = page.entries[i].next {
		e := page.entries[i]
		e.txn.close()
		if own, known := t.index[e.producer]; known {
			t.entries[own].prepend(e)
		} else {
			t.link(t.add(e))
		}
	}
	t.missing = page.missing
	return t.missing == 0, true
}

// prepend adds the state from batches that precede those that e was derived from. If the log start offset has advanced
// during the transfer, earlier may also have some of those.
func (e *entry) prepend(earlier entry) {
	if e.n > 0 {
		earlier.truncate(e.window[0].base)
	}
	if e.txn.markerEnd == 0 {
		e.txn.markerEnd, e.txn.markerEpoch = earlier.txn.markerEnd, earlier.txn.markerEpoch
		e.txn.coordinator = earlier.txn.coordinator
	}
	for _, w := range e.window[:e.n] {
		earlier.push(e.epoch, w)
	}
	e.epoch, e.n, e.window, e.run = earlier.epoch, earlier.n, earlier.window, max(e.run, earlier.run)
}
