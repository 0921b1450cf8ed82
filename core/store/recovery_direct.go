package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// directEntry is the payload of a direct entry, with the result of reading its blocks from the segment.
type directEntry struct {
	format.Descriptor
	head, tail []byte    // the unaligned ends, which are in the journal
	middle     []byte    // the blocks as they were read, if they are invalid
	err        error     // why the descriptor or the blocks are invalid
	kept       byteRange // the blocks that are the only copy of batches that no later entry has truncated
	needsFile  bool      // there are such batches; even if the journal has their blocks, it finds them through the file
}

var (
	errDirectMissing  = errors.New("its segment is missing")
	errDirectMismatch = errors.New("its bytes in the segment do not match their checksum")
)

// decodeDirectEntries returns the direct entries whose blocks have to be read.
func (r *recovery) decodeDirectEntries() (list []*journalEntry) {
	for i := range r.entries {
		if x := &r.entries[i]; x.Kind == journal.EntryDirect && x.lost == nil {
			a := &directEntry{}
			a.Descriptor, a.head, a.tail, a.err = format.ReadDescriptor(x.Pos, x.payload)
			x.direct = a
			if a.err == nil {
				list = append(list, x)
			}
		}
	}
	return list
}

// readDirectEntries reads the blocks that direct entries refer to. Their total is bounded by the journal size (WAL6).
func (r *recovery) readDirectEntries(*event.Buf) {
	forEach(r, r.decodeDirectEntries(), maxRecoveryOps, func(x *journalEntry, out *event.Buf) {
		out.Hit("store/direct-fetched")
		r.readDirectBlocks(x, 1, out)
	})
}

func (r *recovery) readDirectBlocks(x *journalEntry, try int, out *event.Buf) {
	a, file := x.direct, x.direct.File(r.cfg.Machine, x.TP)
	id := r.disk.register(func(ev *event.Event, out *event.Buf) {
		switch ev.Status {
		case event.StatusOK, event.StatusShort:
			x.assemble(ev.Data)
		case event.StatusNotFound:
			a.err = errDirectMissing
			return
		default:
			a.err = readError(fmt.Sprintf("read %s at %d: %s", file.Path(), a.From(), ev.Status))
		}
		switch {
		case a.err != nil && try < maxReadAttempts:
			out.Hit("store/read-retry")
			r.readDirectBlocks(x, try+1, out)
		case ev.Status.PreventedRead():
			r.disk.failOperation("read", file, ev.Status, out)
		}
	})
	out.ReadFile(id, file, a.From(), a.To()-a.From())
}

// assemble makes the batches of a direct entry its payload, given the blocks that were read for it.
func (x *journalEntry) assemble(blocks []byte) {
	a := x.direct
	if batches, ok := a.Assemble(a.head, blocks, a.tail); ok {
		x.payload, a.middle, a.err = batches, nil, nil
		return
	}
	a.middle, a.err = blocks, errDirectMismatch
}

// classifyDirectEntries decides what becomes of each direct entry, and which of its blocks must stay as they are.
func (r *recovery) classifyDirectEntries(out *event.Buf) {
	// A write that may have been in flight at the crash explains a mismatch, but neither a read error nor a missing
	// file, which was durable beforehand (WAL1).
	isTorn := func(x journalEntry) bool {
		return x.direct != nil && x.direct.err != nil && x.seq >= r.recovered.Durable &&
			!errors.Is(x.direct.err, errDirectMissing) && !errors.As(x.direct.err, new(readError))
	}
	// The frames from the first torn one on count as unacknowledged, as after a torn journal frame, and cannot be
	// proven. A missing file is no loss there. Once this recovery has created it, the next would find a mismatch.
	tornFrom := uint64(math.MaxUint64)
	if i := slices.IndexFunc(r.entries, isTorn); i >= 0 {
		tornFrom = r.entries[i].seq
	}
	truncatedTo := map[event.TP]int64{} // by the entries that follow entry i
	for i := len(r.entries) - 1; i >= 0; i-- {
		x, later := &r.entries[i], r.entries[i+1:]
		cut, ok := truncatedTo[x.TP]
		if !ok {
			cut = math.MaxInt64
		}
		switch a := x.direct; {
		case x.Kind == journal.EntryDelete:
			truncatedTo[x.TP] = 0
		case x.Kind == journal.EntryTruncate:
			truncatedTo[x.TP] = min(cut, x.Base)
		case a == nil:
		case a.err == nil:
			a.keepBelow(cut)
		case isTorn(*x), x.seq >= tornFrom && errors.Is(a.err, errDirectMissing):
			out.Hit("store/direct-torn")
			r.recovered.Torn = true
			x.discardTorn(later)
		default:
			x.salvage(later, out)
		}
	}
}

// keepBelow records that the batches of a below offset are in the log.
func (a *directEntry) keepBelow(offset int64) {
	end := a.Pos
	for i := 0; i < len(a.Headers)/record.HeaderSize && a.Header(i).BaseOffset() < offset; i++ {
		end += int64(a.Header(i).Size())
	}
	if end > a.Pos {
		a.kept, a.needsFile = byteRange{a.From(), min(a.To(), ceilBlock(end))}, true
	}
}

// discardTorn marks x as torn, and with it the later entries that assume that its batches are in the log. Other
// partitions keep their entries: these were never acknowledged either, but keeping them is safe.
func (x *journalEntry) discardTorn(later []journalEntry) {
	x.torn = true
	for i := range later {
		switch e := &later[i]; {
		case e.TP != x.TP || e.lost != nil:
		case e.Kind == journal.EntryDelete, e.Kind == journal.EntryTruncate && e.Base <= x.Base,
			e.Kind == journal.EntryLogStart && e.Base >= x.End:
			return // This removes the batches of x, so nothing after it depends on them.
		case e.holdsBatches():
			e.torn = e.torn || e.Base >= x.Base
		case e.Kind == journal.EntryEpochStart, e.Kind == journal.EntryHighWater, e.Kind == journal.EntryTest:
			e.torn = e.torn || e.Base > x.Base
		}
	}
}

// salvage handles a direct entry that was durable and whose blocks are invalid. If later entries discard some of its
// batches, their blocks were removed on purpose. Those batches are replayed from their headers alone, but the others
// must be intact. Anything else is damage.
func (x *journalEntry) salvage(later []journalEntry, out *event.Buf) {
	a, from := x.direct, x.removedFrom(later)
	if from < x.End && a.Matches(x.Entry) {
		intactTo := x.restorePrefixes(later)
		if batches, ok := a.batchesBelow(from); ok {
			out.Hit("store/direct-excused")
			a.keepBelow(from)
			x.payload, a.kept.to = batches, min(a.kept.to, intactTo)
			return
		}
	}
	out.Hit("store/direct-damaged")
	x.lost = a.err
}

// removedFrom returns the offset from which later entries discard the batches of x, or its end offset if none do.
func (x *journalEntry) removedFrom(later []journalEntry) int64 {
	from := x.End
	for _, e := range later {
		switch {
		case e.TP != x.TP:
		case e.Kind == journal.EntryTruncate:
			from = min(from, e.Base)
		case e.Kind == journal.EntryDelete, e.Kind == journal.EntryLogStart && e.Base >= from:
			return x.Base // All batches are discarded, so the segment may be gone.
		}
	}
	return from
}

// restorePrefixes copies the partial blocks that later entries hold over the blocks that were read. Cutting the file
// inside a block may have torn it, and with it the batches that precede the truncation point (WAL4). It returns the
// position of the first block that it has replaced.
func (x *journalEntry) restorePrefixes(later []journalEntry) (first int64) {
	a := x.direct
	a.middle, first = slices.Clone(a.middle), a.To() // The data of a read is immutable.
	for _, e := range later {
		at := e.Pos - a.From()
		if e.Kind == journal.EntryPrefix && e.lost == nil && e.TP == x.TP && e.Base == a.Segment &&
			0 <= at && at < int64(len(a.middle)) {
			copy(a.middle[at:], e.payload)
			first = min(first, e.Pos)
		}
	}
	return first
}

// batchesBelow returns the batches of a, with zeros for the records of those from offset on. It reports false if an
// earlier batch is invalid.
func (a *directEntry) batchesBelow(offset int64) ([]byte, bool) {
	var found []byte // the leading bytes of the batches
	if prefix := int(a.PrefixSize()); len(a.middle) >= prefix {
		found = slices.Concat(a.head, a.middle[prefix:])
	}
	if int64(len(a.middle)) == a.To()-a.From() {
		found = append(found, a.tail...)
	}
	batches, at := make([]byte, a.Length), 0
	for i := range len(a.Headers) / record.HeaderSize {
		header := a.Header(i)
		to := at + header.Size()
		if header.BaseOffset() < offset {
			if to > len(found) || !bytes.HasPrefix(found[at:], header) ||
				record.Batch(found[at:to]).ComputeCRC() != header.CRC() ||
				record.Checksum(a.middle[:a.PrefixSize()]) != a.PrefixCRC {
				return nil, false
			}
			copy(batches[at:to], found[at:])
		}
		copy(batches[at:], header)
		at = to
	}
	return batches, true
}

// framesToProve returns the frame below which the hard state must record all frames as durable before recovery changes
// a segment, or 0. A write can overwrite the blocks of a discarded or damaged direct entry, or create its missing file,
// and a removal relies on the entry that has discarded the file. The next recovery must take neither entry for torn.
func (r *recovery) framesToProve() (end uint64) {
	if mutant.Enabled(mutant.TruncateBeforeProven) {
		return 0
	}
	if !slices.ContainsFunc(r.entries, func(x journalEntry) bool { return x.direct != nil || x.discards() }) {
		return 0
	}
	if i := slices.IndexFunc(r.entries, func(x journalEntry) bool { return x.torn }); i >= 0 {
		return r.entries[i].seq // A torn write must not look like damage either.
	}
	return r.recovered.Frames[len(r.recovered.Frames)-1].Seq + 1
}
