package store

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// replayJournal brings the log state in memory from the checkpoint to the end of the journal, or refuses the store.
func (r *recovery) replayJournal(out *event.Buf) {
	r.classifyDirectEntries(out)
	if r.recovered.Torn {
		out.Hit("store/torn-recovered")
	}
	if err := r.replay(out); err != nil {
		r.refuse(event.HaltLost, "its journal contradicts its checkpoint: "+err.Error(), out)
	} else if err := cmp.Or(r.checkUnread(), r.checkTerm()); err != nil {
		r.refuse(event.HaltLost, err.Error(), out)
	}
	r.plan.provenBelow = r.framesToProve()
	r.entries = nil
}

// replay applies the entries to the state loaded from the checkpoint. It does no I/O.
func (r *recovery) replay(out *event.Buf) error {
	out.Touch(len(r.entries))
	for i := range r.entries {
		x := &r.entries[i]
		if err := r.replayEntry(x, out); err != nil {
			return fmt.Errorf("frame %d: %v entry for %s-%d: %w", x.seq, x.Kind, x.TP.Topic, x.TP.Partition, err)
		}
	}
	return nil
}

func (r *recovery) replayEntry(x *journalEntry, out *event.Buf) error {
	i, found := r.parts.search(x.TP)
	switch {
	case x.torn && x.direct != nil: // Without its file, the next recovery would take it for lost.
		r.directEnds[x.direct.File(r.cfg.Machine, x.TP)] = math.MaxInt64
	case x.torn, x.lost != nil && !found:
	case x.lost != nil:
		r.replayLost(r.parts.live[i], x, out)
	case x.Base < 0 || x.Base > record.MaxOffset:
		return fmt.Errorf("invalid offset %d", x.Base)
	case found:
		return r.replayChange(r.parts.live[i], x, out)
	case x.Kind != journal.EntryCreate:
		return errors.New("the partition is unknown")
	default:
		p := r.parts.newPartition(x.TP, x.Base)
		if x.Pos == inPages {
			expectPages(p.derived.current)
		}
		r.parts.insert(p)
	}
	return nil
}

// replayChange applies an intact entry to its partition.
func (r *recovery) replayChange(p *Partition, x *journalEntry, out *event.Buf) error {
	if x.discards() {
		r.discardedIn[p.tp] = x.seq
	}
	switch x.Kind {
	case journal.EntryAppend, journal.EntryDirect:
		r.replayAppend(p, x, out)
	case journal.EntryPrefix:
		if f := p.file(x.Base); f != nil {
			f.ReplayPrefix(x.Pos, x.payload)
		}
	case journal.EntryCreate:
		return errors.New("the partition exists already")
	case journal.EntryEpochStart:
		r.replayMissing(p, x.Base, x.seq, out) // An epoch starts at the log end.
		if x.Epoch > p.log.LastEpoch() {
			p.log.Assign(x.Epoch, x.Base)
		}
	case journal.EntryTruncate:
		return r.replayTruncate(p, x, out)
	case journal.EntryLogStart:
		r.replayTrim(p, x.Base, x.seq, out)
	case journal.EntryHighWater, journal.EntryTest:
		p.hw = max(p.hw, x.Base)
	case journal.EntryRoll:
		if x.Base == p.log.End() && p.log.Active().Base < x.Base {
			r.writer.applyRoll(p, x.seq, out)
		}
	case journal.EntryProducerSnapshot:
		if x.Pos == inPages {
			p.derived.merge(x.payload, p.log.End())
		} else {
			p.derived.load(x.payload, p.log.End())
		}
	case journal.EntryCompaction:
		p.log.Inherit(event.Compaction{Purged: x.Base, Clean: x.End, Rewritten: x.Pos})
	case journal.EntryDelete:
		r.writer.markDeleted(p, out)
	}
	return nil
}

// replayAppend appends the batches of one entry, skipping those below the log end offset.
func (r *recovery) replayAppend(p *Partition, x *journalEntry, out *event.Buf) {
	if a := x.direct; a != nil && a.needsFile {
		file := a.File(r.cfg.Machine, x.TP)
		r.directEnds[file] = max(r.directEnds[file], x.End)
		if a.kept.from < a.kept.to {
			r.directBlocks[file] = append(r.directBlocks[file], a.kept)
		}
	}
	for rest := x.payload; len(rest) > 0; {
		b, ok := parseBatch(rest)
		if !ok || b.BaseOffset() < x.Base || b.NextOffset() > x.End || b.LeaderEpoch() < p.log.LastEpoch() {
			if x.End > p.log.End() {
				r.replayGap(p, x.End, x.seq, fmt.Sprintf("have invalid batches in journal frame %d", x.seq), out)
			}
			return
		}
		rest = rest[len(b):]
		if b.BaseOffset() < p.log.End() {
			if mutant.Enabled(mutant.ReplayTwice) {
				p.appendDuplicate(b)
			}
			continue
		}
		r.replayMissing(p, b.BaseOffset(), x.seq, out)
		if !r.canExtend(p, p.active()) {
			out.Hit("store/segment-not-extended")
			r.writer.applyRoll(p, x.seq, out)
		}
		r.replayBatch(p, b)
	}
}

// canExtend reports whether recovery can add a batch to f without changing what the checkpoint has in that file. If
// not, the batch starts a new segment.
func (r *recovery) canExtend(p *Partition, f *segmentFile) bool {
	if mutant.Enabled(mutant.InputOverwritten) {
		return true
	}
	if mutant.Enabled(mutant.InputUnprotected) {
		return true
	}
	if f.Written() == 0 || f.Size() > f.Written() {
		return true // The checkpoint has nothing in it, or this was decided for an earlier batch.
	}
	file := r.pathOf(p, event.FileSegment, f)
	isWhole := func(info event.FileInfo) bool { return info.File == file && info.Size >= f.neededOnDisk() }
	switch {
	case f.Unresolved():
		return false
	case r.listings != nil && f.neededOnDisk() > 0 && !slices.ContainsFunc(r.listings[p.tp], isWhole):
		return false // A write would lengthen the file, and so hide from the next recovery that bytes are missing.
	case f.neededOnDisk()%event.BlockSize == 0:
		return true // There is no partial last block, or the journal has a copy of it.
	}
	// The batch continues a block of which the file has the only copy, so it must be there already.
	return overlaps(r.directBlocks[file], byteRange{f.Written(), f.Written() + 1})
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
func (r *recovery) replayTruncate(p *Partition, x *journalEntry, out *event.Buf) error {
	if x.Base < p.log.Start() {
		return fmt.Errorf("offset %d is below the log start offset", x.Base)
	}
	if b := p.tail.containing(x.Base); b != nil && b.base != x.Base {
		return fmt.Errorf("offset %d is inside the batch [%d, %d)", x.Base, b.base, b.next)
	}
	size := p.sizeAt(x.Base)
	g := &p.log.Segments()[p.log.Find(x.Base)]
	if size == unknownSize && x.Base < g.End && 0 < x.End && x.End < g.Size {
		size = x.End
	}
	r.writer.applyTruncate(p, x.Base, size, x.seq, out)
	if x.End == 0 && p.log.End() == x.Base && p.log.Active().Base < x.Base {
		// A gap has replaced the segment that began here. A later entry may delete the file of the previous one.
		r.writer.applyRoll(p, x.seq, out)
	}
	return nil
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

// replayMissing marks any offsets between the log end and base as lost, since frame seq shows that they existed.
func (r *recovery) replayMissing(p *Partition, base int64, seq uint64, out *event.Buf) {
	if base > p.log.End() {
		r.replayGap(p, base, seq, fmt.Sprintf("are missing before journal frame %d", seq), out)
	}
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

// replayLost records the damage that a lost payload causes. A lost copy of a last block causes none; see canExtend.
func (r *recovery) replayLost(p *Partition, x *journalEntry, out *event.Buf) {
	cause := fmt.Sprintf("journal frame %d: %v", x.seq, x.lost)
	switch {
	case x.holdsBatches() && x.End > p.log.End():
		out.Hit("store/damaged")
		if x.Epoch > p.log.LastEpoch() {
			p.log.Assign(x.Epoch, max(min(x.Base, x.End), p.log.End()))
		}
		r.replayGap(p, x.End, x.seq, "were acknowledged but are lost: "+cause, out)
	case x.Kind == journal.EntryProducerSnapshot && p.log.Start() > 0 && !p.hasDeletedDamage():
		out.Hit("store/inherited-state-lost")
		r.noteGap(p)
		p.damage = slices.Insert(p.damage, 0, Damage{
			To: p.log.Start(), Kept: true, Reason: "are deleted, but their producer state is lost: " + cause,
		})
		p.noteDamageChange()
	}
}

// holdsBatches reports whether x is an inline or a direct append.
func (x *journalEntry) holdsBatches() bool {
	return x.Kind == journal.EntryAppend || x.Kind == journal.EntryDirect
}

// discards reports whether x can remove segments from its log.
func (x *journalEntry) discards() bool {
	return x.Kind == journal.EntryLogStart || x.Kind == journal.EntryTruncate || x.Kind == journal.EntryDelete
}

func (r *recovery) noteGap(p *Partition) {
	if !slices.Contains(r.gapped, p) {
		r.gapped = append(r.gapped, p)
	}
}

// parseBatch returns the batch at the start of p, and whether its header is usable. It skips the CRC check, because
// the journal's checksum has covered these bytes.
func parseBatch(p []byte) (record.Batch, bool) {
	b, _, err := record.Parse(p)
	return b, err == nil && b.Magic() == 2 && b.LastOffsetDelta() >= 0 && b.BaseOffset() >= 0 &&
		b.BaseOffset() <= record.MaxOffset
}
