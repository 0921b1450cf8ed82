package store

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// directEntry is a direct entry found in the journal, with the result of reading its blocks from the segment.
type directEntry struct {
	frame, entry int // indexes into journal.Recovery.Frames and the frame's entries
	d            format.Descriptor
	head, tail   []byte
	middle       []byte
	reason       string // why the entry is invalid or its blocks are unavailable
	unreadable   bool   // the read failed
	missing      bool   // the file is missing; no torn write explains that, as it was durable beforehand
	torn         bool
}

// listDirectEntries returns the direct entries that the checkpoint does not cover.
func (r *recovery) listDirectEntries(rec *journal.Recovery) (list []directEntry) {
	for i := range rec.Frames {
		f := &rec.Frames[i]
		for k := range f.Entries {
			if e := &f.Entries[k]; e.Kind == journal.EntryDirect && !r.isCheckpointed(rec, i, k) {
				a := directEntry{frame: i, entry: k}
				var err error
				a.d, a.head, a.tail, err = format.ReadDescriptor(e.Pos, f.Payload[k])
				if err != nil {
					a.reason = err.Error()
				}
				list = append(list, a)
			}
		}
	}
	return list
}

// isCheckpointed reports whether the checkpoint covers entry k of frame i. In the checkpoint's own frame this depends
// on the entry's rank within its partition, counting damaged entries too.
func (r *recovery) isCheckpointed(rec *journal.Recovery, i, k int) bool {
	f := &rec.Frames[i]
	e := &f.Entries[k]
	have := journalPosition{}
	if n, found := r.parts.search(e.TP); found {
		have = r.parts.live[n].applied
	}
	for _, g := range r.parts.deleted {
		if g.p.tp == e.TP && (g.applied.Seq > have.Seq || g.applied.Seq == have.Seq && g.applied.Count > have.Count) {
			have = g.applied
		}
	}
	if f.Seq != have.Seq {
		return f.Seq < have.Seq
	}
	n := int32(0)
	for x := range f.Entries[:k+1] {
		if f.Entries[x].TP == e.TP {
			n++
		}
	}
	for x := range rec.Damage {
		if d := &rec.Damage[x]; d.Seq == f.Seq && d.Entry.TP == e.TP && d.Index <= k {
			n++
		}
	}
	return n <= have.Count
}

// readDirectEntries reads the blocks that direct entries refer to. Their total is bounded by the journal size (WAL6).
func (r *recovery) readDirectEntries(rec *journal.Recovery, out *event.Buf) {
	r.directEntries = r.listDirectEntries(rec)
	r.hasDirect = len(r.directEntries) > 0
	for i := range r.directEntries {
		if a := &r.directEntries[i]; a.reason == "" {
			out.Hit("store/direct-fetched")
			r.waiting++
			r.readDirectBlocks(a, rec.Frames[a.frame].Entries[a.entry].TP, 1, out)
		}
	}
}

func (r *recovery) readDirectBlocks(a *directEntry, tp event.TP, try int, out *event.Buf) {
	file := a.d.File(r.cfg.Machine, tp)
	id := r.disk.register(func(ev *event.Event, out *event.Buf) {
		switch {
		case ev.Status == event.StatusOK || ev.Status == event.StatusShort:
			a.middle = ev.Data
			if _, ok := a.d.Assemble(a.head, a.middle, a.tail); !ok && try < maxReadAttempts {
				out.Hit("store/read-retry")
				r.readDirectBlocks(a, tp, try+1, out)
				return
			}
		case ev.Status == event.StatusNotFound:
			a.reason, a.missing = "its segment is missing", true
		case try < maxReadAttempts:
			out.Hit("store/read-retry")
			r.readDirectBlocks(a, tp, try+1, out)
			return
		case ev.Status.PreventedRead():
			r.disk.failOperation("read", file, ev.Status, out)
			return
		default:
			a.reason, a.unreadable = fmt.Sprintf("read %s at %d: %s", file.Path(), a.d.From(), ev.Status), true
		}
		r.waiting--
	})
	out.ReadFile(id, file, a.d.From(), a.d.To()-a.d.From())
}

// validateDirectEntries checks each direct entry against its blocks and updates rec. Valid batches are placed after
// the descriptor in the entry's payload. Invalid blocks are treated like an invalid journal payload (WAL1):
//   - At or above the durable bound they are a torn tail, which ends only that partition's log. A read error or a
//     missing file never counts as torn.
//   - Otherwise, if a later entry deletes, truncates or trims the batches, they were removed on purpose. They are
//     replayed from their headers alone, and the later entry discards them.
//   - Anything else is damage.
func (r *recovery) validateDirectEntries(rec *journal.Recovery, list []directEntry, out *event.Buf) {
	bad := list[:0:0]
	r.lastDirect = map[event.TP]uint64{}
	for i := range list {
		a := &list[i]
		f := &rec.Frames[a.frame]
		r.lastDirect[f.Entries[a.entry].TP] = f.Seq
		var batches []byte
		if ok := false; a.reason == "" {
			batches, ok = a.d.Assemble(a.head, a.middle, a.tail)
			if !ok {
				a.reason = "its bytes in the segment do not match their checksum"
			}
		}
		if a.reason != "" {
			a.torn = f.Seq >= rec.Durable && !a.unreadable && !a.missing
			bad = append(bad, *a)
			continue
		}
		f.Payload[a.entry] = append(slices.Clip(f.Payload[a.entry][:a.d.Size()]), batches...)
	}
	for i := len(bad) - 1; i >= 0; i-- {
		a := &bad[i]
		f := &rec.Frames[a.frame]
		if a.torn {
			out.Hit("store/direct-torn")
			rec.DiscardTorn(a.frame, a.entry)
			continue
		}
		a.restorePrefixes(rec)
		if batches, ok := a.salvage(&f.Entries[a.entry], removedFrom(rec, a)); ok {
			out.Hit("store/direct-excused")
			f.Payload[a.entry] = append(slices.Clip(f.Payload[a.entry][:a.d.Size()]), batches...)
			continue
		}
		out.Hit("store/direct-damaged")
		rec.MarkDamaged(a.frame, a.entry, a.reason)
	}
}

// restorePrefixes copies the partial blocks that later entries hold over the blocks that were read. Cutting the file
// inside a block may have torn it, and with it the batches that precede the truncation point (WAL4).
func (a *directEntry) restorePrefixes(rec *journal.Recovery) {
	tp := rec.Frames[a.frame].Entries[a.entry].TP
	for i := a.frame; i < len(rec.Frames); i++ {
		f := &rec.Frames[i]
		for k := range f.Entries {
			x := &f.Entries[k]
			if x.Kind != journal.EntryPrefix || x.TP != tp || x.Base != a.d.Segment || i == a.frame && k <= a.entry {
				continue
			}
			if at := x.Pos - a.d.From(); 0 <= at && at < int64(len(a.middle)) {
				a.middle = slices.Clone(a.middle) // The data of a read is immutable.
				copy(a.middle[at:], f.Payload[k])
			}
		}
	}
}

// removedFrom returns the offset from which later entries discard the batches of a, or its end offset if none do.
func removedFrom(rec *journal.Recovery, a *directEntry) int64 {
	e := &rec.Frames[a.frame].Entries[a.entry]
	from := e.End
	for i := a.frame; i < len(rec.Frames); i++ {
		for k := range rec.Frames[i].Entries {
			x := &rec.Frames[i].Entries[k]
			if x.TP != e.TP || i == a.frame && k <= a.entry {
				continue
			}
			switch x.Kind {
			case journal.EntryDelete:
				return e.Base
			case journal.EntryTruncate:
				from = min(from, x.Base)
			case journal.EntryLogStart:
				if x.Base >= from {
					return e.Base // all batches are discarded, so the segment may be gone
				}
			}
		}
	}
	return from
}

// salvage reconstructs an entry whose batches were discarded starting at offset from. Earlier batches must be intact;
// later ones get their header and zeroed records. It reports false if an earlier batch is invalid or nothing was
// discarded.
func (a *directEntry) salvage(e *journal.Entry, from int64) ([]byte, bool) {
	if from >= e.End || !a.d.Matches(e) {
		return nil, false
	}
	found := a.availableBytes()
	p := make([]byte, a.d.Length)
	at := 0
	for i := range len(a.d.Headers) / record.HeaderSize {
		header := a.d.Header(i)
		to := at + header.Size()
		if header.BaseOffset() < from {
			if b := record.Batch(found[min(at, len(found)):min(to, len(found))]); !matchesHeader(b, header) {
				return nil, false
			}
			copy(p[at:to], found[at:])
		}
		copy(p[at:], header)
		at = to
	}
	return p, true
}

// availableBytes returns the leading bytes of the batches that could be read.
func (a *directEntry) availableBytes() []byte {
	prefix := int(a.d.PrefixSize())
	if len(a.middle) < prefix || record.Checksum(a.middle[:prefix]) != a.d.PrefixCRC {
		return nil
	}
	found := slices.Concat(a.head, a.middle[prefix:])
	if len(a.middle) == int(a.d.To()-a.d.From()) {
		found = append(found, a.tail...)
	}
	return found
}

// matchesHeader reports whether b is a complete, valid batch with the given header.
func matchesHeader(b, header record.Batch) bool {
	return len(b) == header.Size() && bytes.Equal(b[:record.HeaderSize], header) && b.ComputeCRC() == b.CRC()
}

// finishDeletionsBeforeDirectWrites keeps the directory of a partition that was deleted, created again and written
// directly. The old directory was gone before that write, even if it is torn. Without the new one, a second recovery
// would take the write for an acknowledged one whose segment is lost.
func (r *recovery) finishDeletionsBeforeDirectWrites() {
	for _, g := range r.parts.deleted {
		// A checkpoint lists a deletion from an earlier frame at the start of its own.
		seq, written := r.lastDirect[g.p.tp]
		if written && (g.applied.Seq < seq || g.applied == journalPosition{Seq: seq}) {
			g.finish()
		}
	}
}

// replayDirect appends the batches of a direct entry, and marks their blocks as already written. A torn rewrite
// before recovery's checkpoint is durable would destroy the only copy.
func (r *recovery) replayDirect(p *Partition, seq uint64, e *journal.Entry, payload []byte, out *event.Buf) {
	var d format.Descriptor
	d.Decode(e.Pos, &format.Decoder{Rest: payload})
	end := p.log.End()
	r.replayAppend(p, seq, e, payload[d.Size():], out)
	if p.log.End() == end || p.log.End() != e.End {
		return
	}
	f := p.active()
	if f.base == d.Segment && f.Size() == d.Pos+d.Length {
		f.ReplayExtent(d.From(), d.To())
		r.segments.advanceOverExtents(p, f, out)
		return
	}
	out.Hit("store/direct-moved")
	if source := r.path(p, event.FileSegment, d.Segment); !slices.Contains(r.movedFrom, source) {
		r.movedFrom = append(r.movedFrom, source)
	}
	old := p.file(d.Segment)
	if old == nil {
		return
	}
	old.exact = false // damage moved the batches to a new segment; keep the originals for now
	// A truncation that removes the damage makes this the active segment again, and the eraser must then free them.
	old.unexamined = true
	if old != f && d.From() < old.Size() {
		// The write included the last bytes of the old segment. Writing them again would erase the rest of that block.
		out.Hit("store/moved-block-kept")
		old.ReplayExtent(d.From(), d.From()+event.BlockSize)
		r.segments.advanceOverExtents(p, old, out)
	}
}

// keepMovedSegments delays the removal of the obsolete segments of p from which batches have moved. Until the next
// checkpoint is durable, a recovery that is repeated reads those batches from them.
func (r *recovery) keepMovedSegments(p *Partition, out *event.Buf) {
	for _, f := range p.obsolete {
		if slices.Contains(r.movedFrom, r.pathOf(p, event.FileSegment, f)) {
			out.Hit("store/moved-segment-kept")
			f.keepUntil = r.ckpt.generation + 1
			r.ckpt.requested = f.keepUntil
		}
	}
}
