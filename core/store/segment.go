package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// segmentFile tracks how much of a segment has reached its file. Apart from direct writes, one operation modifies the
// file at a time, so no two writes touch the same block (S-2).
//
//	0             floor(written)   written        durable        size
//	|---------------------|-----------|--------------|-------------|
//	  whole blocks          head: in    in memory,     in memory,
//	  in the file           file and    durable in     journal write
//	                        memory      the journal    in flight
//
// The flags describe five aspects of the file. checkFlags checks the combinations that S-24 rules out.
//
//	name         absent --> exists --> exists and dirSynced; a removal goes back the same way
//	operation    idle, busy, or busy and patching; cursors are parked only while it is busy
//	index file   none, indexed or staleIndex, never both; indexWaiters wait only while it is indexing
//	end          every file in the log but the last is sealed (S-25); exact is independent, because a stop sets it
//	             on the last file and damage clears it on a sealed one
//	last block   headSuspect, trailingGarbage and unresolved can coincide, and each is cleared by its own I/O
//
// savingIndex and indexing are independent of busy, because index I/O runs beside the operations on the segment.
type segmentFile struct {
	base      int64
	size      int64 // logical size: all appended batches
	durable   int64 // bytes below this are durable in the journal, and may be written
	written   int64 // bytes below this are in the file, though durable only after the next SyncFs
	submitted int64 // end of all writes, completed or in flight
	target    int64 // write at least up to here, even if that ends in a partial block
	length    int64 // physical size of the file
	// head is a copy of the partial last block in the file: the bytes [floor(written), written).
	head []byte
	// headCRC is the checksum of head from the checkpoint. It is used only during recovery.
	headCRC    uint32
	hasHeadCRC bool
	// headSuspect means that the last block on disk may be torn or corrupt, and must be rewritten from head.
	headSuspect bool
	// prefixSeq is the frame that holds the journaled prefix of the last block (WAL4).
	prefixSeq uint64
	// trailingGarbage means that the last block may have nonzero bytes after size (segment_truncate.go).
	trailingGarbage bool
	// excessBlocks means that the blocks after usedLength must be removed, as they may hold old records (erase.go).
	excessBlocks bool
	// guardSeq is the frame that must be proven before the file is truncated, removed or rewritten from head; 0 for
	// none.
	guardSeq uint64
	// direct lists, in order, the direct writes that written has not yet passed.
	direct []*extent
	// retained lists the blocks that are in retained chunks and not in the file, although written may have passed them.
	retained retained.Ranges
	// journaled includes the frames that have had bytes of it since the last removal of any of its records.
	journaled retained.Frames
	// reusableBelow is the offset below which a stale index file is still correct, or 0 (index_reuse.go).
	reusableBelow int64
	// resets counts how often the file was reused from byte 0. It identifies completions from an earlier use.
	resets int
	// preallocateAt is when to try preallocating again after ENOSPC.
	preallocateAt event.Time
	// neededLength is the physical size that the next oversized batch needs.
	neededLength int64
	reuseState
	// revision is log.Segment.Revision.
	revision uint32
	// keepUntil is the checkpoint generation that an obsolete file waits for; 0 for none (rewrite.go).
	keepUntil uint64

	createSeq    uint64 // frame of the create or roll entry; must be durable before the file is created
	wantsDirect  bool   // create the file early, for direct writes
	wroteDirect  bool   // since the last checkpoint that deferred write-behind
	dirSynced    bool   // the directory entry is durable
	exists       bool
	busy         bool  // an operation is in flight
	patching     bool  // that operation is a repair, which overwrites readable blocks
	sealed       bool  // accepts no more appends
	exact        bool  // truncate the file to size: it is sealed, or the store is stopping
	unresolved   bool  // truncated at a byte position that is not yet known
	checkpointed bool  // loaded from a checkpoint; used only during recovery
	indexed      bool  // an index file exists
	indexedBytes int64 // bytes that the index file covers; 0 if not yet read
	indexDue     bool  // save the index even though the segment is not sealed
	savingIndex  bool
	unindexed    bool // the index is incomplete and cannot be saved
	staleIndex   bool // an index file from before a truncation must be removed
	awaited      bool // the current checkpoint waits for this file
	indexing     bool // the index is being loaded or rebuilt
	readers      int  // reads in flight
	cachedIndex  cachedIndex
	cached       cachedFile
	indexWaiters []func(reason string, out *event.Buf)
	parked       []*cursor // waiting for the operation in flight
}

// checkFlags checks S-24.
func (f *segmentFile) checkFlags(p *Partition) {
	var problem string
	switch {
	case f.dirSynced && !f.exists:
		problem = "has a durable directory entry but no file"
	case f.patching && !f.busy:
		problem = "is being repaired outside an operation"
	case len(f.parked) > 0 && !f.busy:
		problem = "has reads that wait for no operation"
	case f.indexed && f.staleIndex:
		problem = "has an index file that is both usable and stale"
	case len(f.indexWaiters) > 0 && !f.indexing:
		problem = "has reads that wait for an index that is not being loaded"
	case f.readers < 0:
		problem = "has ended more reads than it began"
	default:
		return
	}
	invariant.Violated("S-24: segment %d of %s-%d %s", f.base, p.tp.Topic, p.tp.Partition, problem)
}

// isIdle reports whether no read or write of the segment or its index is in flight.
func (f *segmentFile) isIdle() bool { return !f.busy && !f.savingIndex && f.readers == 0 }

// mayHaveIOFromEarlierUse reports whether an operation or a read in flight may date from before the file was reset.
func (f *segmentFile) mayHaveIOFromEarlierUse() bool {
	return f.resets > 0 && (f.busy || f.readers > 0)
}

// mayHaveIOOnDiscardedContent reports whether a read or an index save in flight may use what a truncation discarded.
func (f *segmentFile) mayHaveIOOnDiscardedContent() bool {
	return f.savingIndex && f.staleIndex || f.readers > 0 && (f.resets > 0 || f.staleIndex)
}

// needsCleanup reports whether a truncation, a recovery, the scrubber or the eraser has left work that must precede
// new bytes.
func (f *segmentFile) needsCleanup() bool {
	return f.unresolved || f.headSuspect || f.staleIndex || f.excessBlocks
}

// needsFinalLength reports whether the file is fully written, and has yet to be truncated to finalLength.
func (f *segmentFile) needsFinalLength() bool {
	return f.exact && f.exists && f.written >= f.size && f.length != f.finalLength()
}

// isSettled reports whether the file needs no more I/O until the log changes.
func (f *segmentFile) isSettled() bool {
	return !f.busy && !f.savingIndex && !f.unresolved && !f.trailingGarbage && f.reachedTarget() &&
		(!f.sealed || !f.wantsIndex())
}

// reachedTarget reports whether all requested writes, truncations and stale index removals are done.
func (f *segmentFile) reachedTarget() bool {
	return f.written >= f.target && !f.headSuspect && !f.staleIndex &&
		(!f.exact || !f.exists || f.length == f.finalLength())
}

// finalLength returns the length to which the file can safely be truncated.
func (f *segmentFile) finalLength() int64 {
	if f.trailingGarbage {
		return max(f.size, min(f.length, ceilBlock(f.size)))
	}
	return f.size
}

// readableEnd returns the position below which the file may be read. A partial last block is included only if it will
// not be rewritten and is not being truncated. Later bytes are in memory, or become readable when the operation in
// flight ends.
func (f *segmentFile) readableEnd() int64 {
	stoppedGrowing := f.sealed || f.exact && f.length == f.finalLength()
	if stoppedGrowing && f.written == f.size && !f.busy && !f.headSuspect {
		return f.size
	}
	return floorBlock(f.written)
}

// reset prepares the file for reuse from byte 0. Its content on disk becomes garbage.
func (f *segmentFile) reset() {
	f.resets++
	f.reuseState = reuseState{}
	f.retained.Truncate(0)
	f.direct, f.reusableBelow = nil, 0
	f.size, f.durable, f.written, f.submitted, f.target = 0, 0, 0, 0, 0
	f.head, f.prefixSeq, f.hasHeadCRC, f.headSuspect = nil, 0, false, false
	f.invalidateIndex()
	f.sealed, f.exact, f.unresolved, f.trailingGarbage = false, false, false, false
}

// nextWrite returns the next write-behind range, which starts at a block boundary and stops at the next direct write.
// It covers whole blocks once threshold bytes are ready, and the partial last block only if target requires it.
func (f *segmentFile) nextWrite(threshold int64) (from, to int64, ok bool) {
	from = floorBlock(f.written)
	full := floorBlock(f.durable)
	switch {
	case f.written < f.target && f.durable >= f.target:
		to = f.durable
		if full >= f.target {
			to = full
		}
	case f.written < f.target, full-from >= threshold:
		to = full
	}
	if f.headSuspect {
		to = max(to, f.written)
	}
	if at, ok := f.nextExtent(); ok && full >= at {
		to = at // the gap before the extent is complete, so ignore the threshold
	} else if ok {
		to = min(to, at)
	}
	to = min(to, from+maxWriteBytes)
	return from, to, to > f.written || f.headSuspect
}

// hasWork reports whether f needs the segment writer now that more of it is durable: to write it, to create it for
// direct writes, or to truncate it after direct writes filled it. A checkpoint may be waiting for that truncation.
func (f *segmentFile) hasWork(threshold int64) bool {
	from, to, ok := f.nextWrite(threshold)
	return ok && to > from || f.wantsDirect && !f.dirSynced || f.exact && !f.isSettled() || f.excessBlocks
}

// maxWriteBytes is the maximum size of one write-behind write.
const maxWriteBytes = 1 << 20

// bytes returns a copy of the file range [from, to) from memory. from must be at least floorBlock(f.written).
func (f *segmentFile) bytes(t *tail, from, to int64) []byte {
	p := make([]byte, to-from)
	f.copyBytes(p, t, from)
	return p
}

// copyBytes fills dst with the segment's bytes starting at from, taken from f.head and then from the tail.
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

// isFullyWritten reports whether the file holds the whole segment and is not being modified.
func (f *segmentFile) isFullyWritten() bool {
	return f.size > 0 && f.exists && f.written == f.size && !f.busy && !f.headSuspect && !f.unresolved
}
