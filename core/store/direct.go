package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/internal/placement"
	"github.com/highwater-log/highwater/core/store/journal"
)

// A direct write avoids writing a large batch, or a run of small ones, twice. Its whole blocks are written durably to
// the segment, in parallel with a small journal entry that holds a descriptor and the unaligned ends.
//
//	Append --+-- copy, aligned as in the file --> direct write completes --+
//	         |   (the tail shares this buffer)                             +--> the frame counts as durable
//	         +-- descriptor and ends -----------> frame write completes ---+
//
// Until a checkpoint covers the entry, those blocks are logically part of the journal. They are never rewritten. They
// are truncated, removed or reused only after the entry that discards them is proven (hardstate_proof.go). They also
// count toward journal occupancy, for both checkpoints and backpressure.

// directWriter decides which appends bypass the journal, coalesces small batches, and submits the writes.
type directWriter struct {
	*env
	journal   *journal.Journal
	disk      *diskIO
	parts     *partitionSet
	hard      *hardStateWriter
	writer    *logWriter
	segments  *segmentWriter
	readCache *readCache
	retain    *retainer

	slotsInUse   int           // at most Config.DirectWrites, unless a single write needs more
	pendingBytes int64         // bytes queued or in flight
	queue        []directWrite // waiting for a slot; the limit keeps reads from starving
	referenced   int64         // bytes of direct entries that no checkpoint covers
	runs         runSet
}

// directSlotBytes is the size that counts as one of Config.DirectWrites. A large write loads the disk like several
// small ones.
const directSlotBytes = 512 << 10

type directWrite struct {
	p      *Partition
	f      *segmentFile
	resets int
	extent *placement.Extent
	seq    uint64 // journal frame that waits for this write
	data   []byte
	memory *event.Buffer
}

// planWrite plans a direct write of the last size bytes of the active segment, which start at pos. If ok is false,
// they must go through the journal.
//
// On a full file system only preallocated blocks are written directly. A stalled direct write would block its frame
// and all later ones, including a deletion that could free space.
func (dw *directWriter) planWrite(p *Partition, pos, size int64, out *event.Buf) (d format.Descriptor, ok bool) {
	f := p.active()
	worthwhile := dw.cfg.DirectBytes > 0 && size >= int64(dw.cfg.DirectBytes)
	if p.rate.largeLead <= 0 && dw.retain.defers(f) {
		worthwhile = false // it is written once either way, and the batches around it are not copied
	}
	if mutant.Enabled(mutant.VariantInline) {
		worthwhile = false
	}
	if !worthwhile && size <= dw.writer.maxBatch() {
		return d, false
	}
	durable := f.dirSynced
	if mutant.Enabled(mutant.OversizedUnprepared) {
		durable = durable || f.exists && size > dw.writer.maxBatch()
	}
	if !durable {
		f.wantsDirect = true
		return d, false
	}
	if f.mayHaveIOFromEarlierUse() || !dw.hard.isProven(f.guardSeq) || f.needsCleanup() {
		return d, false
	}
	d = format.Descriptor{Segment: f.base, Pos: pos, Length: size}
	if f.Submitted() > floorBlock(pos) {
		d.InlineHead = ceilBlock(pos) - pos
	}
	if mutant.Enabled(mutant.DirectRewrites) {
		d.InlineHead = 0
	}
	if d.To() > f.Length() && (dw.disk.isFull() || dw.now < f.preallocateAt || !dw.fitsDiskReserve(size)) {
		out.Hit("store/direct-unreserved")
		return d, false
	}
	return d, d.To() >= d.From()+event.BlockSize
}

// fitsDiskReserve reports whether the pending direct writes plus size bytes fit in half of the disk reserve. The
// other half is for write-behind.
func (dw *directWriter) fitsDiskReserve(size int64) bool {
	return dw.cfg.DiskReserve == 0 || dw.pendingBytes+size <= dw.cfg.DiskReserve/2
}

// appendBatch appends one batch as planned by d.
func (dw *directWriter) appendBatch(p *Partition, batch record.Batch, d *format.Descriptor, out *event.Buf) {
	out.Hit("store/direct")
	capacity := ceilBlock(d.Pos+d.Length) - floorBlock(d.Pos)
	r := run{
		memory: dw.cfg.Alloc(int(capacity)), capacity: capacity, pos: d.Pos, length: d.Length, count: 1,
		base: batch.BaseOffset(), epoch: batch.LeaderEpoch(), crc: batch.Checksum(),
	}
	stored := r.batches()
	copy(stored, batch)
	dw.writer.applyAppend(p, stored, r.memory)
	dw.parts.unwritten += d.Length
	dw.stageAndWrite(p, &r, d, out)
	out.Drop(r.memory)
}

// stageAndWrite stages the direct entry for r, the last batches of p, and queues the write planned by d.
func (dw *directWriter) stageAndWrite(p *Partition, r *run, d *format.Descriptor, out *event.Buf) {
	f := p.active()
	f.checkFlags(p)
	low, stored := floorBlock(r.pos), r.batches()
	if n := d.PrefixSize(); n > 0 {
		out.Hit("store/direct-seam")
		f.copyBytes(r.memory.Bytes[:n], &p.tail, low)
		d.PrefixCRC = record.Checksum(r.memory.Bytes[:n])
	}
	d.CRC = r.crc
	if mutant.Enabled(mutant.DirectHeadUnjournaled) {
		if p.needPrefix {
			p.needPrefix, f.prefixSeq = false, ^uint64(0)
		}
	}
	if d.InlineHead > 0 && p.needPrefix {
		dw.writer.stagePrefix(p, r.pos, out)
	}
	p.needPrefix = false
	f.directBytes += d.Length
	seq, _, _ := dw.writer.stage(p, journal.Entry{
		Kind: journal.EntryDirect, Epoch: r.epoch, Base: r.base, End: p.log.End(), Pos: d.Pos,
	}, dw.encodeDescriptor(d, r), stored[:d.InlineHead], stored[d.To()-d.Pos:])
	dw.journal.AddDependentWrite(seq)
	dw.writer.trackInFlight(p, seq, r.base)
	dw.referenced += d.To() - d.From()
	dw.readCache.keepWritten(p, f, r.pos, stored, r.memory)
	dw.readCache.evict(out) // an append is not followed by Store.advance until the turn ends
	r.memory.Retain()
	w := directWrite{
		p: p, f: f, resets: f.Resets(), extent: f.AddExtent(d.From(), d.To()), seq: seq,
		data: r.memory.Bytes[d.From()-low : d.To()-low], memory: r.memory,
	}
	if dw.segments.needsPreallocation(f) {
		dw.segments.enqueue(p)
	}
	dw.queue = append(dw.queue, w)
	dw.pendingBytes += int64(len(w.data))
	dw.submitQueued(out)
	if len(dw.queue) > 0 {
		out.Hit("store/direct-waits")
	}
}

// encodeDescriptor encodes d with the batch headers of r. The result is valid until the next call.
func (dw *directWriter) encodeDescriptor(d *format.Descriptor, r *run) []byte {
	p := dw.runs.scratch[:0]
	if cap(p) < format.DescriptorSize+r.count*record.HeaderSize {
		p = make([]byte, 0, format.DescriptorSize+r.count*record.HeaderSize)
	}
	d.Headers = p[format.DescriptorSize : format.DescriptorSize+r.count*record.HeaderSize]
	p = d.AppendTo(p)
	for rest := record.Batch(r.batches()); len(rest) > 0; rest = rest[rest.Size():] {
		p = append(p, rest[:record.HeaderSize]...)
	}
	dw.runs.scratch = p
	return p
}

// submitQueued submits queued writes while slots are free.
func (dw *directWriter) submitQueued(out *event.Buf) {
	for len(dw.queue) > 0 {
		w := dw.queue[0]
		slots := (len(w.data) + directSlotBytes - 1) / directSlotBytes
		if dw.slotsInUse > 0 && dw.slotsInUse+slots > dw.cfg.DirectWrites {
			return
		}
		dw.queue[0] = directWrite{}
		dw.queue = dw.queue[1:]
		dw.slotsInUse += slots
		dw.disk.write(dw.path(w.p, event.FileSegment, w.f.base), w.extent.From(), w.data, true, func(out *event.Buf) {
			dw.slotsInUse -= slots
			dw.pendingBytes -= int64(len(w.data))
			dw.submitQueued(out)
			dw.completeWrite(&w, out)
		}, out)
	}
}

// completeWrite handles a finished direct write. The log may have discarded the bytes meanwhile, but the file still
// exists: removing it needs a proven entry, which in turn needs this write's frame.
func (dw *directWriter) completeWrite(w *directWrite, out *event.Buf) {
	f := w.f
	f.CompleteExtent(w.extent)
	if w.resets == f.Resets() {
		dw.segments.advanceOverExtents(w.p, f, out)
	}
	out.Drop(w.memory)
	dw.journal.CompleteDependentWrite(w.seq, dw.now, out)
	if w.p.file(f.base) == f {
		w.p.markBusy(f) // the write may have extended the file past a truncation
	}
	dw.segments.enqueue(w.p)
}
