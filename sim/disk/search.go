package disk

import (
	"bytes"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
)

// HoldsDurably reports whether needle occurs in the durable image of any file. It searches recent durable writes
// first, because they usually contain the data that was just acknowledged.
func (d *Disk) HoldsDurably(needle []byte) bool {
	if d.holdsInRecentWrite(needle) {
		return true
	}
	files := d.Files()
	for _, segments := range []bool{true, false} { // older records are most likely in a segment
		for _, info := range files {
			if (info.File.Kind == event.FileSegment) == segments && d.durablyContains(info.File, needle) {
				return true
			}
		}
	}
	return false
}

func (d *Disk) durablyContains(f event.File, needle []byte) bool {
	ino := d.durableInode(f)
	if ino == nil {
		return false
	}
	d.scratch = ino.durableImage(d.scratch)
	return contains(d.scratch, needle)
}

// holdsInRecentWrite is HoldsDurably restricted to recent durable writes of a shard's records.
func (d *Disk) holdsInRecentWrite(needle []byte) bool {
	return d.anyRecentWrite(func(w *span) bool { return contains(w.data, needle) })
}

// anyRecentWrite reports whether a recent durable write of a shard's records satisfies wanted and is still durable. It
// tests wanted first, which is cheaper and usually false.
func (d *Disk) anyRecentWrite(wanted func(*span) bool) bool {
	for i := range d.recent {
		w := &d.recent[(d.newest+len(d.recent)-i)%len(d.recent)]
		if w.data != nil && mayHoldRecords(&w.file) && wanted(w) && d.stillDurable(w) {
			return true
		}
	}
	return false
}

// mayHoldRecords reports whether f is where a client's records belong. Other files are left to the complete search.
func mayHoldRecords(f *event.File) bool {
	return f.Store.Role == event.RoleShard && (f.Kind == event.FileChunk || f.Kind == event.FileSegment)
}

// stillDurable reports whether the pages written by w are durable and have not been replaced.
func (d *Disk) stillDurable(w *span) bool {
	if !d.IsDurable(w.file, w.off, w.n) {
		return false
	}
	content, first := d.index[w.file].content, int(w.off/event.BlockSize)
	for i := range len(w.data) / event.BlockSize {
		if first+i >= len(content) || content[first+i].durable != (*page)(w.data[i*event.BlockSize:]) {
			return false
		}
	}
	return true
}

// HoldsInPieces is like HoldsDurably, but also accepts the layout of a direct write: the block-aligned middle of
// needle is in a file of the given kind, and its head and tail, at most a block each, may be in other files.
func (d *Disk) HoldsInPieces(needle []byte, kind event.FileKind) bool {
	lately := func(w *span) bool {
		return contains(w.data, needle) || w.file.Kind == kind && matchSplit(needle, w.data, d.holdsInRecentWrite)
	}
	if d.anyRecentWrite(lately) || d.HoldsDurably(needle) {
		return true
	}
	for _, info := range d.Files() {
		if info.File.Kind != kind {
			continue
		}
		if image, ok := d.DurableImage(info.File); ok && matchSplit(needle, image, d.HoldsDurably) {
			return true
		}
	}
	return false
}

// matchSplit reports whether part of needle occurs in image, which is block-aligned, and held finds the remaining
// head and tail.
func matchSplit(needle, image []byte, held func([]byte) bool) bool {
	for at := 0; at <= len(image); at += event.BlockSize {
		if matchSplitAt(needle, image, at, held) {
			return true
		}
	}
	return false
}

// matchSplitAt is matchSplit for the case that offset at of image is the first block boundary within needle. It tries
// long heads first: a short head may match by chance, which causes a slow, failing search for the rest.
func matchSplitAt(needle, image []byte, at int, held func([]byte) bool) bool {
	last, first := -1, -1 // the bytes on either side of the boundary
	if at > 0 {
		last = int(image[at-1])
	}
	if at < len(image) {
		first = int(image[at])
	}
	for from := min(event.BlockSize, len(needle)) - 1; from >= 0; from-- {
		if from > 0 && int(needle[from]) != first && int(needle[from-1]) != last {
			continue // neither side matches
		}
		n := (len(needle) - from) / event.BlockSize * event.BlockSize
		if at+n > len(image) || !bytes.Equal(image[at:at+n], needle[from:from+n]) {
			continue
		}
		head, rest := needle[:from], needle[from+n:]
		before := from <= at && bytes.Equal(image[at-from:at], head)
		after := len(rest) > 0 && bytes.HasPrefix(image[at+n:], rest) // other batches follow in the same write
		if (before || (n > 0 || after) && held(head)) && (after || held(rest)) {
			return true
		}
	}
	return false
}

// KeepHistory makes the disk retain every durable write, for EverHeld.
func (d *Disk) KeepHistory() { d.keepHistory = true }

// recordSegments adds the segments at or below ino, which may be nil, to the history before they lose data. The
// history does not yet have what a sync has made durable.
func (d *Disk) recordSegments(kind event.FileKind, ino *inode) {
	if !d.keepHistory || ino == nil {
		return
	}
	if kind == event.FileSegment {
		d.formerSegments = append(d.formerSegments,
			&inode{sizes: slices.Clone(ino.sizes[:1]), content: slices.Clone(ino.content)})
	}
	for _, e := range ino.entries {
		d.recordSegments(e.file.Kind, e.ino)
	}
}

// EverHeld reports whether, since KeepHistory, needle occurred in durable writes or in segments that were removed or
// truncated. It may be split into up to three pieces, as by a direct write.
func (d *Disk) EverHeld(needle []byte) bool {
	for _, ino := range d.formerSegments {
		d.history = append(d.history, ino.durableImage(nil))
	}
	d.formerSegments = nil

	held := func(p []byte) bool {
		return slices.ContainsFunc(d.history, func(write []byte) bool { return contains(write, p) })
	}
	head := sort.Search(len(needle), func(n int) bool { return !held(needle[:n+1]) })
	tail := sort.Search(len(needle), func(at int) bool { return held(needle[at:]) })
	return head >= tail || held(needle[head:tail])
}

// anchorLen is the length in bytes of the substring that contains searches for. It is short enough for the vectorized
// path of bytes.Index.
const anchorLen = 32

// contains is equivalent to bytes.Contains, but anchors on the middle of needle, because all batches start with
// similar headers.
func contains(s, needle []byte) bool {
	at := len(needle) / 2
	for i := at; i+anchorLen <= len(needle) && i < at+anchorLen; i++ {
		if needle[i] >= 0x80 && needle[i] != 0xff { // the search is fastest if its first byte is rare
			at = i
			break
		}
	}
	part := needle[at:min(at+anchorLen, len(needle))]
	for from := at; ; from++ {
		i := bytes.Index(s[min(from, len(s)):], part)
		if i < 0 {
			return false
		}
		from += i
		if bytes.HasPrefix(s[from-at:], needle) {
			return true
		}
	}
}
