package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// segmentWriter brings segment files in line with the in-memory log state. It copies batches to them once they are
// durable in the journal (write-behind), and creates, preallocates, truncates and removes the files.
type segmentWriter struct {
	*env
	journal   *journal.Journal
	disk      *diskIO
	parts     *partitionSet
	hard      *hardStateWriter
	cache     *tailCache
	writer    *logWriter
	indexes   *indexer
	ckpt      *checkpointer
	reader    *logReader
	readCache *readCache
	retain    *retainer

	hasSpares       bool         // some partition may hold space for reuse (segment_reuse.go)
	hasPreallocated bool         // some active segment may have space after its end
	queue           []*Partition // partitions whose files may need work
	inFlight        int          // operations on segment and index files
}

// maxSegmentOps limits the segment file operations in flight. Together with maxWriteBytes, it bounds the memory used
// by write buffers.
const maxSegmentOps = 16

// enqueue schedules a check of the files of p for work.
func (sw *segmentWriter) enqueue(p *Partition) {
	if !p.queued && !p.deleted {
		p.queued = true
		sw.queue = append(sw.queue, p)
	}
}

// advance serves queued partitions up to the limit on operations. Those waiting for disk space do not count, so that
// they cannot block the removals that would free it.
func (sw *segmentWriter) advance(out *event.Buf) {
	if sw.state == Opening { // Recovery makes its own writes.
		return
	}
	for len(sw.queue) > 0 && sw.inFlight < maxSegmentOps+sw.disk.queuedRetries() && sw.state != Failed {
		p := sw.queue[0]
		sw.queue = withoutFirst(sw.queue)
		p.queued = false
		if p.deleted || sw.parts.hasPendingDeletion(p.tp) {
			continue
		}
		sw.advancePartition(p, out)
	}
}

func (sw *segmentWriter) advancePartition(p *Partition, out *event.Buf) {
	var few [8]*segmentFile // the calls change the lists, so they are copied, usually without allocating
	for _, f := range append(few[:0], p.obsolete...) {
		sw.removeObsolete(p, f, out)
	}
	for _, f := range append(few[:0], p.busy...) {
		sw.advanceFile(p, f, out)
	}
	p.busy = slices.DeleteFunc(p.busy, func(f *segmentFile) bool { return f.sealed && f.isSettled() })
}

// beginOp marks f as busy. The returned function ends the operation, tells a checkpoint that waits for f, requeues p
// and resumes parked cursors.
func (sw *segmentWriter) beginOp(p *Partition, f *segmentFile) (end func(*event.Buf)) {
	if f.busy {
		invariant.Violated("S-2: second operation on segment %d of %s-%d", f.base, p.tp.Topic, p.tp.Partition)
	}
	f.busy = true
	sw.inFlight++
	return func(out *event.Buf) {
		f.busy = false
		f.cutWhileBusy = false
		sw.inFlight--
		sw.ckpt.noteFileProgress(f)
		sw.enqueue(p)
		parked := f.parked
		f.parked = nil
		for _, w := range parked {
			w.run(out)
		}
	}
}

// advanceFile emits the next operation that f needs, unless one is in flight.
func (sw *segmentWriter) advanceFile(p *Partition, f *segmentFile, out *event.Buf) {
	f.checkFlags(p)
	sw.advanceOverExtents(p, f, out)
	sw.indexes.advance(p, f, out)
	if f.busy || f.mayHaveIOOnDiscardedContent() {
		return
	}
	if f.Unresolved() {
		sw.reader.resolveTruncation(p, f, out)
		return
	}
	proven := sw.hard.isProven(f.guardSeq)
	if !proven && f.awaited {
		sw.journal.ForceSubmit(f.guardSeq, sw.now, out)
		sw.hard.proveNow(f.guardSeq, out)
	}
	from, to, ok := f.NextWrite(int64(sw.cfg.WriteBehind))
	ok = ok && !sw.retain.defers(f)
	spare := sw.spareFor(p, f)
	switch {
	case f.Resets() > 0 && !proven: // the old content may still be needed, or still be in flight
	case f.PartialSuspect() && !proven: // wait until the journal has the last block
	case f.staleIndex:
		if proven {
			sw.indexes.removeStale(p, f, out)
		}
	case f.excessBlocks && f.exists && proven && !f.HasExtents() && f.readers == 0:
		sw.removeExcessBlocks(p, f, out)
	case spare != nil:
		sw.reuseSpare(p, f, spare, out)
	case ok && !f.exists:
		sw.create(p, f, sw.beginOp(p, f), out)
	case f.wantsDirect && !f.dirSynced && f.createSeq < sw.journal.Durable():
		sw.createDurably(p, f, out)
	case sw.needsPreallocation(f):
		sw.preallocate(p, f, out)
	case ok:
		sw.writeSegment(p, f, from, to, out)
	case proven && sw.state == Ready && sw.needsExactTruncate(f) && f.Written() == f.Size() && sw.writer.capacity() > 0:
		sw.prepareExactTruncate(p, f, out)
	case f.needsFinalLength():
		if f.readers == 0 && proven {
			sw.truncateSegment(p, f, out)
		}
	}
}

// create creates the file of f, as part of an operation that the caller has begun.
func (sw *segmentWriter) create(p *Partition, f *segmentFile, then func(*event.Buf), out *event.Buf) {
	p.hasDir = true
	sw.disk.create(sw.path(p, event.FileSegment, f.base), func(out *event.Buf) {
		f.exists = true
		f.SetLength(0)
		then(out)
	}, out)
}

// createDurably creates the file and syncs its directory, which direct writes require.
func (sw *segmentWriter) createDurably(p *Partition, f *segmentFile, out *event.Buf) {
	end := sw.beginOp(p, f)
	synced := func(out *event.Buf) {
		f.dirSynced = true
		end(out)
	}
	sync := func(out *event.Buf) {
		if mutant.Enabled(mutant.DirUnsynced) {
			synced(out)
			return
		}
		if sw.parts.isObsolete(sw.path(p, event.FileSegment, f.base)) { // A full disk may have skipped the creation.
			end(out)
			return
		}
		sw.disk.syncDir(sw.path(p, event.DirPartition, 0), synced, out)
	}
	if f.exists {
		sync(out)
		return
	}
	sw.create(p, f, sync, out)
}

// maxPreallocation limits how many bytes are allocated beyond the submitted writes.
const maxPreallocation = 32 << 20

// preallocationSize returns how far ahead to allocate: the current size of f, within limits. It is 0 if the
// disk has no room for that.
func (sw *segmentWriter) preallocationSize(f *segmentFile) int64 {
	size := ceilBlock(min(max(f.Size(), 8*int64(sw.cfg.DirectBytes)), maxPreallocation))
	if !sw.disk.budget.allows(size) {
		return 0
	}
	return size
}

// needsPreallocation reports whether direct writes would soon have to extend the file. A full store accepts no batches,
// and the free space is then that of its reserve, which write-behind and the next recovery need.
func (sw *segmentWriter) needsPreallocation(f *segmentFile) bool {
	full := sw.disk.isFull()
	if mutant.Enabled(mutant.PreallocatesWhenFull) {
		full = false
	}
	return f.wantsDirect && f.dirSynced && !f.sealed && !f.exact && sw.now >= f.preallocateAt && sw.state == Ready &&
		!full && (max(f.Length()-f.Submitted(), 0) < sw.preallocationSize(f)/2 || f.Length() < f.neededLength)
}

// preallocate extends the file ahead of direct writes. The excess is truncated when the segment is sealed or the
// store stops. On a full disk it is retried later, and batches go through the journal meanwhile.
func (sw *segmentWriter) preallocate(p *Partition, f *segmentFile, out *event.Buf) {
	out.Hit("store/segment-reserved")
	end := sw.beginOp(p, f)
	size := max(ceilBlock(f.Submitted())+sw.preallocationSize(f), f.neededLength)
	optional := size > f.neededLength
	f.neededLength = 0
	sw.disk.budget.allocate(max(size-f.Length(), 0))
	file := sw.path(p, event.FileSegment, f.base)
	id := sw.disk.attempt("reserve", file, 0, func(out *event.Buf) {
		f.preallocateAt = sw.now + maxRetryBackoff
		// The file keeps what the failed call has allocated. A small part is not worth a truncation and a sync.
		if size-f.Length() > maxWriteBytes && len(p.damage) == 0 {
			f.excessBlocks = true
		}
		end(out)
	}, func(out *event.Buf) {
		f.Extend(size)
		sw.hasPreallocated = sw.hasPreallocated || optional
		end(out)
	})
	out.ReserveFile(id, file, f.Ranges().End(), size) // the holes must take no space
}

// writeSegment writes the bytes [from, to) of a segment, padded with zeros to whole blocks.
func (sw *segmentWriter) writeSegment(p *Partition, f *segmentFile, from, to int64, out *event.Buf) {
	if f.staleIndex {
		invariant.Violated("S-26: segment %d of %s-%d is written while its stale index file remains",
			f.base, p.tp.Topic, p.tp.Partition)
	}
	f.BeginWrite(to)
	sw.checkRewrite(p, f, out)
	cacheFrom, cacheTo := sw.readCache.batchesOfWrite(p, f, to)
	memory := sw.cfg.Alloc(int(ceilBlock(max(to, cacheTo)) - from))
	data := memory.Bytes[:ceilBlock(to)-from]
	f.copyBytes(memory.Bytes[:max(to, cacheTo)-from], &p.tail, from)
	clear(data[to-from:])
	sw.readCache.keepWritten(p, f, cacheFrom, memory.Bytes[cacheFrom-from:cacheTo-from], memory)
	resets := f.Resets()
	end := sw.beginOp(p, f)
	sw.disk.write(sw.path(p, event.FileSegment, f.base), from, data, false, func(out *event.Buf) {
		f.Extend(from + int64(len(data)))
		if f.Resets() == resets {
			sw.completeWrite(p, f, from, to, data, out)
		}
		out.Drop(memory)
		end(out)
	}, out)
}

// checkRewrite checks S-3: a partially written block is rewritten only while the journal holds its prefix (WAL4).
func (sw *segmentWriter) checkRewrite(p *Partition, f *segmentFile, out *event.Buf) {
	if f.Written()%event.BlockSize == 0 {
		return
	}
	if f.prefixSeq < sw.ckpt.releasedSeq {
		invariant.Violated("S-3: segment %d of %s-%d: rewriting the block at byte %d, but the journal starts at "+
			"frame %d and its prefix is in frame %d",
			f.base, p.tp.Topic, p.tp.Partition, floorBlock(f.Written()), sw.ckpt.releasedSeq, f.prefixSeq)
	}
	out.Hit("store/partial-rewritten")
}

// completeWrite advances f.Written() after data was written to [from, to). The log may have been truncated meanwhile.
func (sw *segmentWriter) completeWrite(p *Partition, f *segmentFile, from, to int64, data []byte, out *event.Buf) {
	if p.deleted {
		return
	}
	before := f.Written()
	counts := f.CompleteWrite(from, to, data)
	if !counts {
		return
	}
	sw.parts.unwritten -= f.Written() - before
	sw.cache.admit(p, out)
	sw.advanceOverExtents(p, f, out)
}

func (sw *segmentWriter) truncateSegment(p *Partition, f *segmentFile, out *event.Buf) {
	end := sw.beginOp(p, f)
	size := f.FinalLength()
	if proven := sw.hard.isProven(f.guardSeq); size < f.Size() || !proven {
		invariant.Violated("S-27: segment %d of %s-%d has %d bytes, and is truncated to %d; frame %d proven: %t",
			f.base, p.tp.Topic, p.tp.Partition, f.Size(), size, f.guardSeq, proven)
	}
	sw.disk.truncate(sw.path(p, event.FileSegment, f.base), size, func(out *event.Buf) {
		f.SetLength(size)
		end(out)
	}, out)
}

// removeObsolete removes the index and then the segment file of f, once the entry that dropped it is proven.
func (sw *segmentWriter) removeObsolete(p *Partition, f *segmentFile, out *event.Buf) {
	f.spare = f.spare && !sw.stopRequested
	if !f.isIdle() || f.keepUntil != 0 || f.spare || !sw.hard.isProven(f.guardSeq) {
		return
	}
	if !f.exists {
		f.DropRanges()
		p.obsolete = slices.DeleteFunc(p.obsolete, func(d *segmentFile) bool { return d == f })
		return
	}
	if mutant.Enabled(mutant.ObsoleteSegmentKept) {
		if !sw.stopRequested {
			return
		}
	}
	if name := sw.pathOf(p, event.FileSegment, f); p.fileNamed(name) != nil {
		invariant.Violated("S-27: removal of %s, which is in the log", name.Path())
	}
	f.dirSynced = false
	end := sw.beginOp(p, f)
	sw.disk.remove(sw.pathOf(p, event.FileIndex, f), func(out *event.Buf) {
		sw.disk.remove(sw.pathOf(p, event.FileSegment, f), func(out *event.Buf) {
			f.exists = false
			f.SetLength(0)
			end(out)
		}, out)
	}, out)
}

// advanceOverExtents advances f.Written() over direct writes that are complete and whose frames are durable.
func (sw *segmentWriter) advanceOverExtents(p *Partition, f *segmentFile, out *event.Buf) {
	if p.deleted || !f.HasExtents() {
		return
	}
	advanced := f.AdvanceOverExtents(func(dst []byte, pos int64) int { return p.tail.copyTo(dst, f, pos) })
	if advanced == 0 {
		return
	}
	sw.parts.unwritten -= advanced
	sw.cache.admit(p, out)
	sw.ckpt.noteFileProgress(f)
}

// withoutFirst removes the head of a queue. A queue that becomes empty keeps its memory for the next element.
func withoutFirst(queue []*Partition) []*Partition {
	queue[0] = nil
	if len(queue) == 1 {
		return queue[:0]
	}
	return queue[1:]
}
