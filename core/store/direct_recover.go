package store

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/record"
)

// asked is one direct entry of a recovered frame, and what its segment answered.
type directEntry struct {
	frame, entry int // indexes in the recovery
	d            Descriptor
	head, tail   []byte
	middle       []byte
	reason       string // why there is no middle, or the entry makes no sense
	unreadable   bool   // the disk refused to give it
	missing      bool   // there is no such file: it was durable before the write began, so no torn write leaves that
	torn         bool
}

// askDirect lists the direct entries that the checkpoint does not cover.
func (r *recovery) listDirectEntries(rec *journal.Recovery) (list []directEntry) {
	for i := range rec.Frames {
		f := &rec.Frames[i]
		for k := range f.Entries {
			if e := &f.Entries[k]; e.Kind == journal.EntryDirect && !r.isCheckpointed(rec, i, k) {
				a := directEntry{frame: i, entry: k}
				var err error
				if a.d, a.head, a.tail, err = ReadDescriptor(e.Pos, f.Payload[k]); err != nil {
					a.reason = err.Error()
				}
				list = append(list, a)
			}
		}
	}
	return list
}

// covered reports whether the checkpoint's image has entry k of frame i: it has all of earlier frames, and of its own frame as
// many entries of each partition as it says. Entries that are gone count as well.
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
		if d := &rec.Damage[x]; d.Seq == f.Seq && entryPrecedes(&d.Entry, e) {
			n++
		}
	}
	return n <= have.Count
}

// fetchDirect reads what the journal's direct entries refer to. It is bounded as the ring is (WAL6).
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
		default:
			a.reason, a.unreadable = fmt.Sprintf("read %s at %d: %s", file.Path(), a.d.From(), ev.Status), true
		}
		r.waiting--
	})
	out.ReadFile(id, file, a.d.From(), a.d.To()-a.d.From())
}

// file is the segment that the bytes are in.
func (d *Descriptor) File(m event.Machine, tp event.TP) event.File {
	return event.File{Kind: event.FileSegment, Store: m, Topic: tp.Topic, Partition: tp.Partition, Base: d.Segment}
}

// judgeDirect takes the verdict over direct entries to its end. Their frames are whole, so the line is drawn as for payloads in
// the journal (WAL1):
//
//	the bytes are there                            the batches are put together, behind the descriptor
//	not, and the frame is at or above D            a torn tail: the partition's log ends there, the others keep what they have; but
//	                                               not where the disk refused to read, or has no such file
//	not, below D, and a later frame deletes the    excused: that frame was proven before the bytes went. The batch is
//	partition, cuts them away, or moves the        replayed with its headers alone, and goes with what follows
//	log start beyond it
//	not, below D otherwise                         damage, by name
func (r *recovery) validateDirectEntries(rec *journal.Recovery, list []directEntry, out *event.Buf) {
	bad := list[:0:0]
	for i := range list {
		a := &list[i]
		f := &rec.Frames[a.frame]
		var batches []byte
		if ok := false; a.reason == "" {
			if batches, ok = a.d.Assemble(a.head, a.middle, a.tail); !ok {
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
			rec.Withdraw(a.frame, a.entry)
			continue
		}
		if batches, ok := a.salvage(&f.Entries[a.entry], removedFrom(rec, a)); ok {
			out.Hit("store/direct-excused")
			f.Payload[a.entry] = append(slices.Clip(f.Payload[a.entry][:a.d.Size()]), batches...)
			continue
		}
		out.Hit("store/direct-damaged")
		rec.Lose(a.frame, a.entry, a.reason)
	}
}

// excused is the offset from which on what a lacks was taken away on purpose: a later frame says so.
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
					return e.Base // its segment may be gone: nothing of it is left
				}
			}
		}
	}
	return from
}

// header is the header of batch i.
func (d *Descriptor) Header(i int) record.Batch {
	return d.Headers[i*record.HeaderSize:][:record.HeaderSize]
}

// describes reports whether d's headers are those of e's batches, without a gap.
func (d *Descriptor) Matches(e *journal.Entry) bool {
	next, length := e.Base, int64(0)
	for i := range len(d.Headers) / record.HeaderSize {
		b := d.Header(i)
		if b.Size() < record.HeaderSize || b.BaseOffset() != next || b.LeaderEpoch() != e.Epoch {
			return false
		}
		next, length = b.NextOffset(), length+int64(b.Size())
	}
	return next == e.End && length == d.Length
}

// salvage is the batches of an entry that is excused from an offset on: those below it as they were written, of the others the headers
// that were written, and no records. It reports false where one below it is not there, or nothing is excused.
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

// found is what there is of the batches, from the first byte on.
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

// headed reports whether b is the whole batch with that header.
func matchesHeader(b, header record.Batch) bool {
	return len(b) == header.Size() && bytes.Equal(b[:record.HeaderSize], header) && b.ComputeCRC() == b.CRC()
}

// replayDirect takes direct batches behind the log's end. What the segment has of it is marked, so that nobody writes it again:
// until the checkpoint of this recovery is durable, a torn rewrite would take what the entry refers to.
func (r *recovery) replayDirect(p *Partition, seq uint64, e *journal.Entry, payload []byte, out *event.Buf) {
	for _, g := range r.parts.deleted {
		if g.p.tp == p.tp {
			g.step = deletionDone // its folder went before this one's first file was made: what is there now is wanted
		}
	}
	var d Descriptor
	d.Decode(e.Pos, &Decoder{Rest: payload})
	end := p.log.End()
	r.replayAppend(p, seq, e, payload[d.Size():], out)
	if p.log.End() == end || p.log.End() != e.End {
		return
	}
	f := p.active()
	if f.base == d.Segment && f.size == d.Pos+d.Length {
		f.direct = append(f.direct, &extent{from: d.From(), to: d.To(), done: true})
		f.submitted, f.durable = max(f.submitted, d.To()), f.size
		r.segments.advanceOverExtents(p, f, out)
		return
	}
	out.Hit("store/direct-moved")
	if old := p.file(d.Segment); old != nil {
		old.exact = false // behind damage they moved to a segment of their own; until that is safe, its bytes stay where they are
	}
}
