package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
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

	lastSeq      uint64          // frame of the last staged entry
	staged       bool            // an entry was staged since the last EndTurn
	inFlight     []inFlightWrite // appends that are not durable yet, in journal order
	unproven     []frameWaiter   // partitions whose files may change once a frame is proven
	trims        []frameWaiter   // trims whose frames are not proven yet
	flushed      []*Partition    // for the next TakeFlushed
	flushedSpare []*Partition    // result of the previous TakeFlushed, reused as a buffer
	hwDirty      []*Partition    // partitions whose high watermark is not journaled yet
}

// stage puts an entry of p into the open flush group.
func (lw *logWriter) stage(p *Partition, e journal.Entry, payload ...[]byte) (seq uint64, stored []byte, memory *event.Buffer) {
	p.checkNoOpenRun(e.Kind)
	if lw.state != Ready {
		invariant.Violated("S-7: %v of partition %s-%d in a store that is %v", e.Kind, p.tp.Topic, p.tp.Partition, lw.state)
	}
	lw.ckpt.captureBeforeChange(p)
	e.TP = p.tp
	seq, stored, memory = lw.journal.Stage(e, payload...)
	p.applied.advance(seq)
	lw.lastSeq = seq
	lw.staged = true
	lw.ckpt.markDirty()
	return seq, stored, memory
}

// Append takes batch, stamped with the log's end and its leader's epoch, to the end of p. It is copied once, into its
// journal frame or into memory that goes to its segment. It counts once Log().Flushed() has passed it. The caller has seen room for
// it, and p is not offline.
func (s *Store) Append(p *Partition, batch record.Batch, out *event.Buf) {
	if len(p.damage) > 0 {
		invariant.Violated("S-8: append to partition %s-%d, which is offline", p.tp.Topic, p.tp.Partition)
	}
	if invariant.Expensive && batch.ComputeCRC() != batch.CRC() {
		invariant.Violated("S-15: append of [%d, %d) to %s-%d, whose checksum nobody has verified",
			batch.BaseOffset(), batch.NextOffset(), p.tp.Topic, p.tp.Partition)
	}
	s.ckpt.captureBeforeChange(p) // the block that is partial now may lose its prefix, and a run is staged later
	if p.log.NeedsRoll(int64(len(batch)), batch.MaxTimestamp()) {
		s.writer.roll(p, out)
	}
	size := int64(len(batch))
	if s.direct.shouldCoalesce(p, size) {
		s.direct.appendToRun(p, batch, out)
		return
	}
	s.direct.closeRun(p, out)
	if d, ok := s.direct.planWrite(p, p.active().size, size, out); ok {
		s.direct.appendBatch(p, batch, &d, out)
	} else {
		s.direct.noteInlineAppend(p, size)
		s.writer.appendInline(p, batch, out)
	}
}

// appendInline puts the whole batch into the journal.
func (lw *logWriter) appendInline(p *Partition, batch record.Batch, out *event.Buf) {
	if p.needPrefix {
		lw.stagePrefix(p, p.active().size, out)
	}
	e := journal.Entry{
		Kind: journal.EntryAppend, Epoch: batch.LeaderEpoch(), Base: batch.BaseOffset(), End: batch.NextOffset(),
	}
	if len(batch) >= event.BlockSize {
		e.CRC = batch.Sum() // below that, a pass over the bytes costs less
	}
	seq, stored, memory := lw.stage(p, e, batch)
	lw.applyAppend(p, stored, memory)
	lw.parts.unwritten += int64(len(batch))
	lw.trackInFlight(p, seq, batch.BaseOffset())
}

// depart notes that the frame seq, which is not durable, has the log of p from base up to its end.
func (lw *logWriter) trackInFlight(p *Partition, seq uint64, base int64) {
	f := p.active()
	lw.inFlight = append(lw.inFlight, inFlightWrite{seq: seq, p: p, f: f, end: f.size, base: base, next: p.log.End()})
}

// take moves the log's end over a batch that the journal has, or will have, and keeps its memory for readers.
func (lw *logWriter) applyAppend(p *Partition, b record.Batch, memory *event.Buffer) {
	f := p.active()
	x := tailBatch{
		base: b.BaseOffset(), next: b.NextOffset(), file: f, pos: f.size, checksum: p.log.Active().Sum, batch: b, memory: memory, age: lw.cache.currentAge(),
	}
	p.log.Append(b)
	p.tail.push(x)
	lw.cache.noteAppend(int64(len(b)))
	f.size += int64(len(b))
	if p.derived != nil && !p.derivedStale {
		p.derived.Apply(b)
	}
}

// roll seals the active segment and begins the next at the log's end. The record is durable before the file is made,
// because the file is made for bytes that come behind it.
func (lw *logWriter) roll(p *Partition, out *event.Buf) {
	out.Hit("store/roll")
	lw.direct.closeRun(p, out)
	seq, _, _ := lw.stage(p, journal.Entry{Kind: journal.EntryRoll, Base: p.log.End()})
	lw.applyRoll(p, seq, out)
	lw.segments.enqueue(p)
}

// applyRoll is a roll's effect on the books. A segment that only stayed because it was the active one goes now.
func (lw *logWriter) applyRoll(p *Partition, seq uint64, out *event.Buf) {
	p.log.Roll()
	p.openSegment(p.log.End()).createSeq = seq
	lw.dropSegments(p, p.log.Shed(), seq, out)
}

// stagePrefix journals the bytes of the partial block that an append at byte at goes on in (WAL4): the block will be rewritten,
// a torn rewrite takes all of it, and the checkpoint may have let the journal forget what is in it.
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
	f.prefixSeq, _, _ = lw.stage(p, journal.Entry{Kind: journal.EntryPrefix, Base: f.base, Pos: from}, f.bytes(&p.tail, from, at))
}

// bytes collects the bytes [from, to) of the file from memory; from is at or behind the block that is partially written.
func (f *segmentFile) bytes(t *tail, from, to int64) []byte {
	p := make([]byte, to-from)
	f.copyBytes(p, t, from)
	return p
}

// gather fills dst with the bytes of the file from from on: the head of the partial block, then the tail.
func (f *segmentFile) copyBytes(dst []byte, t *tail, from int64) {
	n := 0
	if from < f.written {
		n = copy(dst, f.head[from-floorBlock(f.written):])
	}
	if n < len(dst) {
		n += t.copyTo(dst[n:], f, from+int64(n))
	}
	if n != len(dst) {
		invariant.Violated("S-1: segment %d: bytes [%d, %d) are not all in memory", f.base, from, from+int64(len(dst)))
	}
}

// EpochStart records that epoch begins at start (REPL3). No append of the epoch is before it in the journal.
func (s *Store) EpochStart(p *Partition, epoch int32, start int64, out *event.Buf) {
	s.direct.closeRun(p, out)
	s.writer.stage(p, journal.Entry{Kind: journal.EntryEpochStart, Epoch: epoch, Base: start})
	p.log.Assign(epoch, start)
}

// HighWater notes that the high watermark hw is known. It is journalled with the next flush group that there is.
func (s *Store) HighWater(p *Partition, hw int64, out *event.Buf) {
	if hw <= p.hw {
		return
	}
	s.ckpt.captureBeforeChange(p)
	p.hw = hw
	if !p.hwQueued {
		p.hwQueued = true
		s.writer.hwDirty = append(s.writer.hwDirty, p)
	}
}

// stageHighWaters lets the known high watermarks ride in a group that is written anyway, as many as there is room for.
func (lw *logWriter) stageHighWatermarks() {
	n := 0
	for n < len(lw.hwDirty) && lw.capacity() > 0 {
		p := lw.hwDirty[n]
		n++
		p.hwQueued = false
		if !p.deleted && p.hw > p.hwRecorded {
			lw.stage(p, journal.Entry{Kind: journal.EntryHighWater, Base: p.hw})
			p.hwRecorded = p.hw
		}
	}
	lw.hwDirty = slices.Delete(lw.hwDirty, 0, n)
}

// lastStaged returns the frame of the last staged entry.
func (lw *logWriter) lastStaged() uint64 { return lw.lastSeq }

// resumeAt records that recovery has applied every frame below seq.
func (lw *logWriter) resumeAt(seq uint64) { lw.lastSeq = seq - 1 }
