package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// replay applies the recovered frames to the state loaded from the checkpoint. It does no I/O. It returns why the
// journal is inconsistent, or "".
func (r *recovery) replay(rec *journal.Recovery, out *event.Buf) (reason string) {
	damage := rec.Damage
	for i := range rec.Frames {
		f := &rec.Frames[i]
		n := 0
		for n < len(damage) && damage[n].Seq <= f.Seq {
			n++
		}
		if reason := r.replayFrame(f, damage[:n], out); reason != "" {
			return fmt.Sprintf("frame %d: %s", f.Seq, reason)
		}
		damage = damage[n:]
	}
	for _, d := range damage {
		r.replayDamage(d, out)
	}
	r.finishDeletionsBeforeDirectWrites()
	return ""
}

// replayFrame applies one frame. damage lists its lost entries, and those of missing frames before it.
func (r *recovery) replayFrame(f *journal.Frame, damage []journal.Damage, out *event.Buf) (reason string) {
	for _, d := range damage {
		if d.Seq < f.Seq {
			r.replayDamage(d, out)
		}
	}
	out.Touch(len(f.Entries))
	for i := range f.Entries {
		e := &f.Entries[i]
		for len(damage) > 0 && (damage[0].Seq < f.Seq || damage[0].Index <= i) {
			if damage[0].Seq == f.Seq {
				r.replayDamage(damage[0], out)
			}
			damage = damage[1:]
		}
		if e.Kind == journal.EntrySeal {
			continue
		}
		if reason := r.replayEntry(f.Seq, e, f.Payload[i], out); reason != "" {
			return reason
		}
	}
	for _, d := range damage {
		if d.Seq == f.Seq {
			r.replayDamage(d, out)
		}
	}
	return ""
}

// replayEntry applies one entry, unless the checkpoint covers it (WAL9).
func (r *recovery) replayEntry(seq uint64, e *journal.Entry, payload []byte, out *event.Buf) (reason string) {
	if e.Base < 0 || e.Base > record.MaxOffset {
		return fmt.Sprintf("%v entry for partition %s-%d has invalid offset %d",
			e.Kind, e.TP.Topic, e.TP.Partition, e.Base)
	}
	i, found := r.parts.search(e.TP)
	if !found {
		return r.replayUnknown(seq, e)
	}
	p := r.parts.live[i]
	p.replayed.advance(seq)
	if p.isCheckpointed(seq, p.replayed.Count) {
		return ""
	}
	switch e.Kind {
	case journal.EntryAppend:
		r.replayAppend(p, seq, e, payload, out)
	case journal.EntryDirect:
		r.replayDirect(p, seq, e, payload, out)
	case journal.EntryPrefix:
		p.replayPrefix(seq, e, payload)
	case journal.EntryCreate:
		return fmt.Sprintf("partition %s-%d is created twice", e.TP.Topic, e.TP.Partition)
	case journal.EntryEpochStart:
		if e.Base > p.log.End() { // an epoch starts at the log end, so the offsets in between are lost
			r.replayMissing(p, e.Base, seq, out)
		}
		if e.Epoch > p.log.LastEpoch() {
			p.log.Assign(e.Epoch, e.Base)
		}
	case journal.EntryTruncate:
		return r.replayTruncate(p, seq, e, out)
	case journal.EntryLogStart:
		r.replayTrim(p, e.Base, seq, out)
	case journal.EntryHighWater, journal.EntryTest:
		p.hw = max(p.hw, e.Base)
		p.hwRecorded = p.hw
	case journal.EntryRoll:
		if e.Base == p.log.End() && p.log.Active().Base < e.Base {
			r.writer.applyRoll(p, seq, out)
		}
	case journal.EntryProducerSnapshot:
		if e.Pos == inPages {
			p.derived.merge(payload, p.log.End())
		} else {
			p.derived.load(payload, p.log.End())
		}
	case journal.EntryCompaction:
		p.log.Inherit(event.Compaction{Purged: e.Base, Clean: e.End, Rewritten: e.Pos})
	case journal.EntryDelete:
		p.applied = p.replayed
		r.writer.markDeleted(p, out)
	}
	return ""
}

// isCheckpointed reports whether the checkpoint covers the nth entry of p in frame seq, counting from 1.
func (p *Partition) isCheckpointed(seq uint64, n int32) bool {
	if mutant.Enabled(mutant.ReplayTwice) {
		if seq == p.applied.Seq {
			return n < p.applied.Count
		}
	}
	return seq < p.applied.Seq || seq == p.applied.Seq && n <= p.applied.Count
}

// replayUnknown handles an entry for a partition that does not exist. It must create the partition, or precede a
// checkpointed deletion.
func (r *recovery) replayUnknown(seq uint64, e *journal.Entry) (reason string) {
	for _, g := range r.parts.deleted {
		if g.p.tp != e.TP {
			continue
		}
		g.p.replayed.advance(seq)
		if seq < g.applied.Seq || seq == g.applied.Seq && g.p.replayed.Count <= g.applied.Count {
			return ""
		}
	}
	if e.Kind != journal.EntryCreate {
		return fmt.Sprintf("%v entry for unknown partition %s-%d",
			e.Kind, e.TP.Topic, e.TP.Partition)
	}
	p := r.parts.newPartition(e.TP, e.Base)
	if e.Pos == inPages {
		expectPages(p.derived.current)
	}
	for _, g := range r.parts.deleted {
		if g.p.tp == e.TP {
			p.replayed = g.p.replayed
		}
	}
	r.parts.insert(p)
	return ""
}

// replayAppend appends the batches of one entry, skipping those below the log end offset.
func (r *recovery) replayAppend(p *Partition, seq uint64, e *journal.Entry, payload []byte, out *event.Buf) {
	for len(payload) > 0 {
		b, ok := parseBatch(payload)
		if !ok || b.BaseOffset() < e.Base || b.NextOffset() > e.End || b.LeaderEpoch() < p.log.LastEpoch() {
			if e.End > p.log.End() {
				r.replayGap(p, e.End, seq, fmt.Sprintf("have invalid batches in journal frame %d", seq), out)
			}
			return
		}
		payload = payload[len(b):]
		switch {
		case b.BaseOffset() > p.log.End():
			r.replayMissing(p, b.BaseOffset(), seq, out)
			r.replayBatch(p, b)
		case b.BaseOffset() == p.log.End():
			r.replayBatch(p, b)
		default: // already in the log
			if mutant.Enabled(mutant.ReplayTwice) {
				p.appendDuplicate(b)
			}
		}
	}
}

// holdsBatches reports whether kind is an inline or a direct append.
func holdsBatches(kind journal.EntryKind) bool {
	return kind == journal.EntryAppend || kind == journal.EntryDirect
}

func (r *recovery) replayBatch(p *Partition, b record.Batch) {
	if mutant.Enabled(mutant.ProducersForgotten) {
		known := p.derived
		p.derived = derivedState{}
		defer func() { p.derived = known }()
	}
	r.writer.applyAppend(p, b, nil)
	r.parts.unwritten += int64(len(b))
}

// appendDuplicate implements the ReplayTwice mutant: it adds b to the segment a second time.
func (p *Partition) appendDuplicate(b record.Batch) {
	f := p.active()
	p.tail.push(tailBatch{base: b.BaseOffset(), next: b.NextOffset(), file: f, pos: f.Size(), batch: b})
	f.Append(int64(len(b)))
	p.log.Active().Size += int64(len(b))
	if p.derived.current != nil {
		p.derived.current.Apply(b)
	}
}

// replayTruncate applies a truncate entry. It prefers the segment size known from memory to the one in the entry,
// because lost batches shift the segment boundaries.
func (r *recovery) replayTruncate(p *Partition, seq uint64, e *journal.Entry, out *event.Buf) (reason string) {
	if e.Base < p.log.Start() {
		return fmt.Sprintf("partition %s-%d is truncated to offset %d, below its log start offset",
			e.TP.Topic, e.TP.Partition, e.Base)
	}
	if b := p.tail.containing(e.Base); b != nil && b.base != e.Base {
		return fmt.Sprintf("partition %s-%d is truncated to offset %d, inside the batch [%d, %d)",
			e.TP.Topic, e.TP.Partition, e.Base, b.base, b.next)
	}
	size := p.sizeAt(e.Base)
	g := &p.log.Segments()[p.log.Find(e.Base)]
	if size == unknownSize && e.Base < g.End && 0 < e.End && e.End < g.Size {
		size = e.End
	}
	r.writer.applyTruncate(p, e.Base, size, seq, out)
	if e.End == 0 && p.log.End() == e.Base && p.log.Active().Base < e.Base {
		// A gap has replaced the segment that began here. A later entry may delete the file of the previous one.
		r.writer.applyRoll(p, seq, out)
	}
	return ""
}

// replayTrim applies a trim entry. If the trim deletes batches that were lost after it was written, the producer state
// lacks them although no operator accepted that loss. Their damage then stays, below the log start offset, as
// does damage that was there already.
func (r *recovery) replayTrim(p *Partition, start int64, seq uint64, out *event.Buf) {
	before, keeps := p.damage, p.hasDeletedDamage() || slices.Contains(r.gapped, p)
	r.retain.noteTrim(p, start)
	r.writer.applyTrim(p, start, seq, out)
	_, outlivesBatches := p.derived.current.(PagedDerived)
	if mutant.Enabled(mutant.DeletedDamageForgotten) {
		return
	}
	if outlivesBatches && len(before) > 0 && before[0].To <= start && keeps {
		out.Hit("store/deleted-damage-kept")
		p.damage = slices.Insert(p.damage, 0, before[0])
	}
}

// replayMissing marks the offsets up to base as lost, since frame seq shows that they existed.
func (r *recovery) replayMissing(p *Partition, base int64, seq uint64, out *event.Buf) {
	r.replayGap(p, base, seq, fmt.Sprintf("are missing before journal frame %d", seq), out)
}

// replayGap marks the offsets up to base as damaged and starts a new segment there. Later batches and the log end
// offset are preserved, so that other replicas are not told to truncate records lost only here.
func (r *recovery) replayGap(p *Partition, base int64, seq uint64, reason string, out *event.Buf) {
	out.Hit("store/gap")
	r.noteGap(p)
	p.markDamaged(Damage{From: p.log.End(), To: base, Kept: true, Reason: reason})
	r.writer.skipToOffset(p, base, seq)
	r.writer.dropSegments(p, p.log.RemoveBelowStart(), seq, out)
}

// replayDamage marks the offsets of a corrupt journal entry as damaged, unless the checkpoint covers it.
func (r *recovery) replayDamage(d journal.Damage, out *event.Buf) {
	i, found := r.parts.search(d.Entry.TP)
	if !found {
		for _, g := range r.parts.deleted {
			if g.p.tp == d.Entry.TP {
				g.p.replayed.advance(d.Seq) // as in replayUnknown
			}
		}
		return
	}
	p := r.parts.live[i]
	p.replayed.advance(d.Seq)
	if p.isCheckpointed(d.Seq, p.replayed.Count) {
		return
	}
	if d.Entry.Kind == journal.EntryProducerSnapshot {
		r.replayLostState(p, d, out)
	}
	if !holdsBatches(d.Entry.Kind) || d.Entry.End <= p.log.End() {
		return
	}
	out.Hit("store/damaged")
	if d.Entry.Epoch > p.log.LastEpoch() {
		p.log.Assign(d.Entry.Epoch, max(min(d.Entry.Base, d.Entry.End), p.log.End()))
	}
	r.replayGap(p, d.Entry.End, d.Seq, fmt.Sprintf("were acknowledged but are lost: journal frame %d: %s",
		d.Seq, d.Reason), out)
}

// replayLostState marks the deleted batches of p as damaged, because the state that it inherited for them is lost.
func (r *recovery) replayLostState(p *Partition, d journal.Damage, out *event.Buf) {
	if p.log.Start() == 0 || p.hasDeletedDamage() {
		return
	}
	out.Hit("store/inherited-state-lost")
	r.noteGap(p)
	p.damage = slices.Insert(p.damage, 0, Damage{
		To: p.log.Start(), Kept: true,
		Reason: fmt.Sprintf("are deleted, but their producer state is lost: journal frame %d: %s", d.Seq, d.Reason),
	})
	p.noteDamageChange()
}

func (r *recovery) noteGap(p *Partition) {
	if !slices.Contains(r.gapped, p) {
		r.gapped = append(r.gapped, p)
	}
}

// replayPrefix keeps the bytes of a partial block, in case the block in the segment was torn while it was rewritten.
func (p *Partition) replayPrefix(seq uint64, e *journal.Entry, payload []byte) {
	f := p.file(e.Base)
	if f == nil {
		return
	}
	f.prefixSeq = seq
	f.ReplayPrefix(e.Pos, payload)
}

// parseBatch returns the batch at the start of p, and whether its header is usable. It skips the CRC check, because
// the journal's checksum has covered these bytes.
func parseBatch(p []byte) (record.Batch, bool) {
	b, _, err := record.Parse(p)
	return b, err == nil && b.Magic() == 2 && b.LastOffsetDelta() >= 0 && b.BaseOffset() >= 0 &&
		b.BaseOffset() <= record.MaxOffset
}
