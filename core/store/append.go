package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// logWriter stages journal entries, applies them to the in-memory log state, and tracks them until they are
// durable. Journal replay uses the same apply methods.
type logWriter struct {
	*env
	journal  *journal.Journal
	disk     *diskIO
	parts    *partitionSet
	hard     *hardStateWriter
	cache    *tailCache
	direct   *directWriter
	segments *segmentWriter
	ckpt     *checkpointer
	reader   *logReader
	retain   *retainer

	lastSeq      uint64          // frame of the last staged entry
	staged       bool            // an entry was staged since the last EndTurn
	inFlight     []inFlightWrite // appends that are not durable yet, in journal order
	unproven     []frameWaiter   // partitions whose files may change once a frame is proven
	trims        []frameWaiter   // trims whose frames are not proven yet
	flushed      []*Partition    // for the next TakeFlushed
	flushedSpare []*Partition    // result of the previous TakeFlushed, reused as a buffer
	hwDirty      []*Partition    // partitions whose high watermark is not journaled yet
	hwDirtyAt    event.Time      // since when
	level        event.Level     // see SetLevel
	flushWait    event.Time      // in all, of the flushCount appends since the last TakeFlushTime
	flushCount   int64
}

// stage adds an entry for p to the journal's open frame. It returns the frame's sequence number, the journal's copy
// of the payload, and the buffer that holds the copy.
func (lw *logWriter) stage(
	p *Partition, e journal.Entry, payload ...[]byte,
) (seq uint64, stored []byte, memory *event.Buffer) {
	p.checkNoOpenRun(e.Kind)
	if lw.state != Ready {
		invariant.Violated("S-7: %v entry staged for partition %s-%d while the store is %v",
			e.Kind, p.tp.Topic, p.tp.Partition, lw.state)
	}
	lw.ckpt.captureBeforeChange(p)
	e.TP = p.tp
	seq, stored, memory = lw.journal.Stage(e, payload...)
	if len(payload) > 0 {
		lw.retain.notePayload(p, &e, seq)
	}
	p.applied.advance(seq)
	lw.lastSeq = seq
	lw.staged = true
	lw.ckpt.markDirty()
	return seq, stored, memory
}

// Append copies batch to the end of p. The batch is durable once Log().Flushed() has passed it. The caller must have
// stamped it with the log end offset and leader epoch, and checked PrepareAppend and that p is not offline.
func (s *Store) Append(p *Partition, batch record.Batch, out *event.Buf) {
	if len(p.damage) > 0 {
		invariant.Violated("S-8: append to offline partition %s-%d", p.tp.Topic, p.tp.Partition)
	}
	if invariant.Expensive && batch.ComputeCRC() != batch.CRC() {
		invariant.Violated("S-15: batch [%d, %d) appended to %s-%d has an invalid checksum",
			batch.BaseOffset(), batch.NextOffset(), p.tp.Topic, p.tp.Partition)
	}
	s.ckpt.captureBeforeChange(p) // needed before staging: capturing sets needPrefix, and a run is staged only later
	size := int64(len(batch))
	// An oversized batch can go only to the segment that PrepareAppend has prepared, whatever its timestamp is now.
	if size <= s.MaxBatch() && p.log.ClaimRoll(size, batch.MaxTimestamp(), s.now) {
		s.writer.roll(p, out)
	}
	if out.Observer != nil {
		out.Observer.Appending(p.tp, batch)
	}
	s.disk.budget.onAppend(size, s.journal.Allocated())
	s.direct.noteSize(p, size)
	if s.direct.shouldCoalesce(p, size) {
		s.direct.appendToRun(p, batch, out)
		return
	}
	s.direct.closeRun(p, out)
	if d, ok := s.direct.planWrite(p, p.active().Size(), size, out); ok {
		s.direct.appendBatch(p, batch, &d, out)
	} else {
		s.direct.noteInlineAppend(p, size)
		s.writer.appendInline(p, batch, out)
	}
}

// appendInline writes the whole batch through the journal.
func (lw *logWriter) appendInline(p *Partition, batch record.Batch, out *event.Buf) {
	if p.needPrefix {
		lw.stagePrefix(p, p.active().Size(), out)
	}
	e := journal.Entry{
		Kind: journal.EntryAppend, Epoch: batch.LeaderEpoch(), Base: batch.BaseOffset(), End: batch.NextOffset(),
	}
	if len(batch) >= event.BlockSize {
		e.CRC = batch.Checksum() // for smaller batches, checksumming the bytes again is cheaper
	}
	seq, stored, memory := lw.stage(p, e, batch)
	lw.applyAppend(p, stored, memory)
	lw.retain.noteAppend(p, seq, len(batch), e.CRC)
	lw.parts.unwritten += int64(len(batch))
	lw.trackInFlight(p, seq, batch.BaseOffset())
}

// trackInFlight records that the offsets of p from base to the log end become durable with frame seq.
func (lw *logWriter) trackInFlight(p *Partition, seq uint64, base int64) {
	f := p.active()
	lw.inFlight = append(lw.inFlight, inFlightWrite{
		seq: seq, at: event.Never, p: p, f: f, end: f.Size(), base: base, next: p.log.End(),
	})
}

// applyAppend adds b to the log state, the in-memory tail and the derived state of p.
func (lw *logWriter) applyAppend(p *Partition, b record.Batch, memory *event.Buffer) {
	f := p.active()
	if f.sealed {
		invariant.Violated("S-25: append to sealed segment %d of %s-%d", f.base, p.tp.Topic, p.tp.Partition)
	}
	x := tailBatch{
		base: b.BaseOffset(), next: b.NextOffset(), file: f, pos: f.Size(), checksum: p.log.Active().Sum, batch: b,
		memory: memory, age: lw.cache.currentAge(),
	}
	p.log.Append(b)
	p.tail.push(x)
	lw.cache.noteAppend(int64(len(b)), lw.lastSeq)
	f.Append(int64(len(b)))
	p.derived.apply(b, p.committedEnd(), lw.cfg.MaxReadBytes)
}

// roll seals the active segment and starts a new one at the log end. The roll entry is durable before the new file is
// created, because the file is only created for batches journaled after it.
func (lw *logWriter) roll(p *Partition, out *event.Buf) {
	out.Hit("store/roll")
	lw.direct.closeRun(p, out)
	seq, _, _ := lw.stage(p, journal.Entry{Kind: journal.EntryRoll, Base: p.log.End()})
	lw.applyRoll(p, seq, out)
	lw.segments.enqueue(p)
}

// applyRoll applies a roll to the log state. If the old active segment is entirely below the log start offset, it is
// dropped.
func (lw *logWriter) applyRoll(p *Partition, seq uint64, out *event.Buf) {
	p.log.Roll()
	p.openSegment(p.log.End()).createSeq = seq
	lw.dropSegments(p, p.log.RemoveBelowStart(), seq, out)
}

// stagePrefix journals the existing bytes of the partial block in which an append continues at byte at (WAL4). The
// block will be rewritten, a torn write can destroy all of it, and a checkpoint may already have released the frames
// that held those bytes.
func (lw *logWriter) stagePrefix(p *Partition, at int64, out *event.Buf) {
	p.needPrefix = false
	f := p.active()
	from := floorBlock(at)
	if from == at {
		return
	}
	if mutant.Enabled(mutant.RewriteUnjournaled) {
		f.prefixSeq = ^uint64(0)
		return
	}
	out.Hit("store/prefix-journalled")
	f.prefixSeq, _, _ = lw.stage(p, journal.Entry{Kind: journal.EntryPrefix, Base: f.base, Pos: from},
		f.bytes(&p.tail, from, at))
}

// EpochStart records that a leader epoch begins at offset start (REPL3). It must precede all appends of that epoch.
func (s *Store) EpochStart(p *Partition, epoch int32, start int64, out *event.Buf) {
	s.direct.closeRun(p, out)
	s.writer.stage(p, journal.Entry{Kind: journal.EntryEpochStart, Epoch: epoch, Base: start})
	p.log.Assign(epoch, start)
}

// maxHighWaterLag is how long a high watermark waits for a frame. A replica that restarts must know that its last
// records are committed, or a leader on a restored disk could make it discard them.
const maxHighWaterLag = 500 * event.Millisecond

// HighWater records the high watermark of p. The value is journaled with the next frame, or after maxHighWaterLag.
func (s *Store) HighWater(p *Partition, hw int64, out *event.Buf) {
	if hw <= p.hw {
		return
	}
	s.ckpt.captureBeforeChange(p)
	p.hw = hw
	if !p.hwQueued {
		if len(s.writer.hwDirty) == 0 {
			s.writer.hwDirtyAt = s.now
		}
		p.hwQueued = true
		s.writer.hwDirty = append(s.writer.hwDirty, p)
	}
}

// highWaterDeadline returns when the pending high watermarks get a frame of their own.
func (s *Store) highWaterDeadline() event.Time {
	if mutant.Enabled(mutant.IdleHighWaterUnwritten) {
		return event.Never
	}
	hasNextFrame := s.writer.staged || len(s.direct.runs.open) > 0
	if len(s.writer.hwDirty) == 0 || hasNextFrame || s.state != Ready || s.stopRequested || s.Full() ||
		s.AppendCapacity() <= 0 {
		return event.Never
	}
	return max(s.writer.hwDirtyAt+maxHighWaterLag, s.now)
}

// SetLevel lets the store write the formats of a feature level, which the metadata store must have recorded.
func (s *Store) SetLevel(level event.Level) { s.writer.level = level }

// stageHighWatermarks adds as many pending high watermarks as fit to the next frame.
func (lw *logWriter) stageHighWatermarks() {
	kind := journal.EntryHighWater
	if lw.level >= event.TestLevel {
		kind = journal.EntryTest
	}
	n := 0
	for n < len(lw.hwDirty) && lw.capacity() > 0 {
		p := lw.hwDirty[n]
		n++
		p.hwQueued = false
		if !p.deleted && p.hw > p.hwRecorded {
			lw.stage(p, journal.Entry{Kind: kind, Base: p.hw})
			p.hwRecorded = p.hw
		}
	}
	lw.hwDirty = slices.Delete(lw.hwDirty, 0, n)
}

func (lw *logWriter) capacity() int64 { return lw.capacityAfter(0) }

// capacityAfter returns the append capacity that remains after staging the given number of control entries.
func (lw *logWriter) capacityAfter(entries int) int64 {
	if lw.state != Ready {
		return 0
	}
	if lw.disk.budget.isExhausted() && !lw.disk.isFull() && lw.disk.exceedsReserve(lw.parts.unwritten) {
		return 0
	}
	memory := lw.cfg.ChunkSize*int64(lw.cfg.MaxChunks) - lw.parts.unwritten
	ring := lw.journal.Capacity() - lw.cfg.Reserve - lw.journal.Occupied() - lw.direct.referenced - lw.direct.runs.bytes
	if lw.direct.referenced+lw.direct.runs.bytes == 0 {
		ring = memory
	}
	// any run may end up inline
	coalesced := lw.direct.runs.bytes + int64(len(lw.direct.runs.open))*(appendOverhead+journal.EntryOverhead)
	return min(lw.journal.AvailableAfter(entries)-appendOverhead-coalesced, memory, ring)
}

func (lw *logWriter) maxBatch() int64 { return int64(lw.journal.MaxPayload()) - appendOverhead }
