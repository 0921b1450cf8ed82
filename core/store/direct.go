package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// A large batch, or a run of small ones (run.go), goes direct: its whole blocks to its segment, at once and durably, in parallel with a
// small entry in the journal that has its ends and says where the rest lies. It is written once instead of twice.
//
//	Append --+-- copied once, aligned as in the file --> direct write --> extent done ----+
//	         |      (the same memory is the tail's)                                       +--> the frame counts
//	         +-- descriptor, ends --> frame, which holds --> written ---------------------+
//
// Until a checkpoint covers the entry, its bytes in the segment are as precious as a frame: nobody writes their blocks again, and
// whoever takes them away (a cut, a removal, another lap of the file) waits until the record of that is proven (proof.go).
// They count like bytes of the ring: for the next checkpoint, and for Room.

// direct is the books of a store's direct writes.
type directWriter struct {
	*env
	journal  *journal.Journal
	disk     *diskIO
	parts    *partitionSet
	hard     *hardStateWriter
	writer   *logWriter
	segments *segmentWriter

	slotsInUse   int           // places taken, at most Config.DirectWrites where more than one write is under way
	pendingBytes int64         // bytes of those that are ordered, or wait for that
	queue        []directWrite // for their turn, so that reads get theirs
	referenced   int64         // bytes that entries refer to which no checkpoint covers
	runs         runSet
}

// directPlace is how many bytes of a write take one of Config.DirectWrites: a large write keeps the disk as busy as several.
const directSlotBytes = 512 << 10

// directWrite is one of them.
type directWrite struct {
	p      *Partition
	f      *segmentFile
	resets int
	extent *extent
	seq    uint64 // the frame that waits for it
	data   []byte
	memory *event.Buffer
}

// plan says how size bytes of batches from byte pos on, the last of p's active segment, go there directly; not ok: they have to go
// through the journal. On a full file system that is so where their blocks are not reserved: the frame waits for a direct write, all
// later ones wait for the frame, and the record of a deletion may be among them.
func (dw *directWriter) planWrite(p *Partition, pos, size int64, out *event.Buf) (d Descriptor, ok bool) {
	f := p.active()
	if dw.cfg.DirectBytes == 0 || size < int64(dw.cfg.DirectBytes) {
		return d, false
	}
	if mutant.Enabled(mutant.VariantInline) {
		return d, false
	}
	if !f.dirSynced {
		f.wantsDirect = true
		return d, false
	}
	if f.resets > 0 && (f.busy || f.readers > 0) || !dw.hard.isProven(f.guardSeq) || f.unresolved || f.headSuspect || f.staleIndex {
		return d, false
	}
	d = Descriptor{Segment: f.base, Pos: pos, Length: size}
	if f.submitted > floorBlock(pos) {
		d.InlineHead = ceilBlock(pos) - pos
	}
	if mutant.Enabled(mutant.DirectRewrites) {
		d.InlineHead = 0
	}
	if d.To() > f.length && (dw.disk.isFull() || dw.now < f.preallocateAt || !dw.fitsDiskReserve(size)) {
		out.Hit("store/direct-unreserved")
		return d, false
	}
	return d, d.To() >= d.From()+event.BlockSize
}

// coversDirect reports whether half of the reserve has room for a direct write of size bytes and those under way. The other half is
// write-behind's.
func (dw *directWriter) fitsDiskReserve(size int64) bool {
	return dw.cfg.DiskReserve == 0 || dw.pendingBytes+size <= dw.cfg.DiskReserve/2
}

// appendDirect is Append for a batch with a plan.
func (dw *directWriter) appendBatch(p *Partition, batch record.Batch, d *Descriptor, out *event.Buf) {
	out.Hit("store/direct")
	capacity := ceilBlock(d.Pos+d.Length) - floorBlock(d.Pos)
	r := run{
		memory: dw.cfg.Alloc(int(capacity)), capacity: capacity, pos: d.Pos, length: d.Length, count: 1,
		base: batch.BaseOffset(), epoch: batch.LeaderEpoch(), crc: batch.Sum(),
	}
	stored := r.batches()
	copy(stored, batch)
	dw.writer.applyAppend(p, stored, r.memory)
	dw.parts.unwritten += d.Length
	dw.stageAndWrite(p, &r, d, out)
	out.Drop(r.memory)
}

// sendDirect stages the entry of r, the last batches of p, according to the plan d, and orders the write of what is not in it.
func (dw *directWriter) stageAndWrite(p *Partition, r *run, d *Descriptor, out *event.Buf) {
	f := p.active()
	low, stored := floorBlock(r.pos), r.batches()
	if n := d.PrefixSize(); n > 0 {
		out.Hit("store/direct-seam")
		f.copyBytes(r.memory.Bytes[:n], &p.tail, low)
		d.PrefixCRC = record.Checksum(r.memory.Bytes[:n])
	}
	d.CRC = r.crc
	if d.InlineHead > 0 && p.needPrefix {
		dw.writer.stagePrefix(p, r.pos, out)
	}
	p.needPrefix = false
	seq, _, _ := dw.writer.stage(p, journal.Entry{
		Kind: journal.EntryDirect, Epoch: r.epoch, Base: r.base, End: p.log.End(), Pos: d.Pos,
	}, dw.encodeDescriptor(d, r), stored[:d.InlineHead], stored[d.To()-d.Pos:])
	dw.journal.Hold(seq)
	dw.writer.trackInFlight(p, seq, r.base)
	dw.referenced += d.To() - d.From()
	r.memory.Retain()
	w := directWrite{
		p: p, f: f, resets: f.resets, extent: f.addExtent(d.From(), d.To()), seq: seq, data: r.memory.Bytes[d.From()-low : d.To()-low], memory: r.memory,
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

// describe is the descriptor d of the batches of r, with their headers, until the next call.
func (dw *directWriter) encodeDescriptor(d *Descriptor, r *run) []byte {
	p := dw.runs.scratch[:0]
	if cap(p) < DescriptorSize+r.count*record.HeaderSize {
		p = make([]byte, 0, DescriptorSize+r.count*record.HeaderSize)
	}
	d.Headers = p[DescriptorSize : DescriptorSize+r.count*record.HeaderSize]
	p = d.AppendTo(p)
	for rest := record.Batch(r.batches()); len(rest) > 0; rest = rest[rest.Size():] {
		p = append(p, rest[:record.HeaderSize]...)
	}
	dw.runs.scratch = p
	return p
}

// orderDirect orders the writes that wait, as many as find a place.
func (dw *directWriter) submitQueued(out *event.Buf) {
	for len(dw.queue) > 0 {
		w := dw.queue[0]
		places := (len(w.data) + directSlotBytes - 1) / directSlotBytes
		if dw.slotsInUse > 0 && dw.slotsInUse+places > dw.cfg.DirectWrites {
			return
		}
		dw.queue[0] = directWrite{}
		dw.queue = dw.queue[1:]
		dw.slotsInUse += places
		dw.disk.write(dw.path(w.p, event.FileSegment, w.f.base), w.extent.from, w.data, true, func(out *event.Buf) {
			dw.slotsInUse -= places
			dw.pendingBytes -= int64(len(w.data))
			dw.submitQueued(out)
			dw.completeWrite(&w, out)
		}, out)
	}
}

// directDone takes the completion of a direct write. The log may have given the bytes up meanwhile; the file has not lost them yet,
// because that waits for a proof, which waits for this frame.
func (dw *directWriter) completeWrite(w *directWrite, out *event.Buf) {
	f := w.f
	f.length = max(f.length, w.extent.to)
	w.extent.done = true
	if w.resets == f.resets {
		dw.segments.advanceOverExtents(w.p, f, out)
	}
	out.Drop(w.memory)
	dw.journal.Unhold(w.seq, dw.now, out)
	if w.p.file(f.base) == f {
		w.p.markBusy(f) // it may be longer now than a cut has left it
	}
	dw.segments.enqueue(w.p)
}

// pass moves written over what is in the file and counts.
func (sw *segmentWriter) advanceOverExtents(p *Partition, f *segmentFile, out *event.Buf) {
	before := f.written
	if p.deleted || !f.advanceOverExtents(&p.tail, f.durable) {
		return
	}
	sw.parts.unwritten -= f.written - before
	sw.cache.admit(p, out)
	sw.ckpt.noteFileProgress(p, f)
}

// referencedBytes returns the size of the direct writes that no checkpoint covers yet.
func (dw *directWriter) referencedBytes() int64 { return dw.referenced }

// releaseReferenced records that a durable checkpoint covers n bytes of direct writes.
func (dw *directWriter) releaseReferenced(n int64) { dw.referenced -= n }
