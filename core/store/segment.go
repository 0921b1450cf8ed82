package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/store/internal/placement"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// segmentFile is the file of one segment. Its Map says where the segment's bytes are. Apart from direct writes, one
// operation modifies the file at a time, so no two writes touch the same block (S-2).
//
// The flags describe four aspects of the file. checkFlags checks the combinations that S-24 rules out.
//
//	name         absent --> exists --> exists and dirSynced; a removal goes back the same way
//	operation    idle, busy, or busy and patching; cursors are parked only while it is busy
//	index file   none, indexed or staleIndex, never both; indexWaiters wait only while it is indexing
//	end          every file in the log but the last is sealed (S-25); exact is independent, because a stop sets it
//	             on the last file and damage clears it on a sealed one
//
// savingIndex and indexing are independent of busy, because index I/O runs beside the operations on the segment.
type segmentFile struct {
	placement.Map
	base int64
	// prefixSeq is the frame that holds the journaled prefix of the last block (WAL4).
	prefixSeq uint64
	// excessBlocks means that the blocks after UsedLength must be removed, as they may hold old records (erase.go).
	excessBlocks bool
	// guardSeq is the frame that must be proven before the file is truncated, removed or rewritten from memory; 0
	// for none.
	guardSeq uint64
	// journaled includes the frames that have had bytes of it since the last removal of any of its records.
	journaled retained.Frames
	// reusableBelow is the offset below which a stale index file is still correct, or 0 (index_reuse.go).
	reusableBelow int64
	// preallocateAt is when to try preallocating again after ENOSPC.
	preallocateAt event.Time
	// neededLength is the physical size that the next oversized batch needs.
	neededLength int64
	reuseState
	// revision is log.Segment.Revision.
	revision uint32
	// keepUntil is the checkpoint generation that an obsolete file waits for; 0 for none.
	keepUntil uint64

	createSeq    uint64 // frame of the create or roll entry; must be durable before the file is created
	wantsDirect  bool   // create the file early, for direct writes
	dirSynced    bool   // the directory entry is durable
	exists       bool
	busy         bool  // an operation is in flight
	patching     bool  // that operation is a repair, which overwrites readable blocks
	cutWhileBusy bool  // a truncation has come after that operation, which may still rewrite the remaining bytes
	sealed       bool  // accepts no more appends
	exact        bool  // truncate the file to size: it is sealed, or the store is stopping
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
	indexWaiters []func(err error, out *event.Buf)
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
	return f.Resets() > 0 && (f.busy || f.readers > 0)
}

// mayHaveIOOnDiscardedContent reports whether a read or an index save in flight may use what a truncation discarded.
func (f *segmentFile) mayHaveIOOnDiscardedContent() bool {
	return f.savingIndex && f.staleIndex || f.readers > 0 && (f.Resets() > 0 || f.staleIndex)
}

// needsCleanup reports whether a truncation, a recovery, the scrubber or the eraser has left work that must precede
// new bytes.
func (f *segmentFile) needsCleanup() bool {
	return f.Unresolved() || f.PartialSuspect() || f.staleIndex || f.excessBlocks
}

// needsFinalLength reports whether the file is fully written, and has yet to be truncated to FinalLength.
func (f *segmentFile) needsFinalLength() bool {
	return f.exact && f.exists && f.Written() >= f.Size() && f.Length() != f.FinalLength()
}

// isSettled reports whether the file needs no more I/O until the log changes.
func (f *segmentFile) isSettled() bool {
	return !f.busy && !f.savingIndex && !f.Unresolved() && !f.HasGarbage() && f.reachedTarget() &&
		(!f.sealed || !f.wantsIndex())
}

// reachedTarget reports whether all requested writes, truncations and stale index removals are done.
func (f *segmentFile) reachedTarget() bool {
	return f.HasWrittenRequested() && !f.staleIndex && !f.cutWhileBusy &&
		(!f.exact || !f.exists || f.Length() == f.FinalLength())
}

// readableEnd returns the position below which the file may be read. A partial last block is included only if it will
// not be rewritten and is not being truncated. Later bytes are in memory, or become readable when the operation in
// flight ends.
func (f *segmentFile) readableEnd() int64 {
	stoppedGrowing := f.sealed || f.exact && f.Length() == f.FinalLength()
	if stoppedGrowing && f.Written() == f.Size() && !f.busy && !f.PartialSuspect() {
		return f.Size()
	}
	return floorBlock(f.Written())
}

// reset prepares the file for reuse from byte 0. Its content on disk becomes garbage.
func (f *segmentFile) reset() {
	f.Reset()
	f.reuseState = reuseState{}
	f.reusableBelow, f.prefixSeq = 0, 0
	f.invalidateIndex()
	f.sealed, f.exact = false, false
}

// hasWork reports whether f needs the segment writer now that more of it is durable: to write it, to create it for
// direct writes, or to truncate it after direct writes filled it. A checkpoint may be waiting for that truncation.
func (f *segmentFile) hasWork(threshold int64) bool {
	from, to, ok := f.NextWrite(threshold)
	return ok && to > from || f.wantsDirect && !f.dirSynced || f.exact && !f.isSettled() || f.excessBlocks
}

// maxWriteBytes is the maximum size of one write-behind write.
const maxWriteBytes = placement.MaxWrite

// bytes returns a copy of the file range [from, to) from memory. from must be at least floorBlock(f.Written()).
func (f *segmentFile) bytes(t *tail, from, to int64) []byte {
	p := make([]byte, to-from)
	f.copyBytes(p, t, from)
	return p
}

// copyBytes fills dst with the segment's bytes starting at from, taken from its partial block and then from the tail.
func (f *segmentFile) copyBytes(dst []byte, t *tail, from int64) {
	f.CopyBytes(dst, from, func(dst []byte, pos int64) int { return t.copyTo(dst, f, pos) })
}

// isFullyWritten reports whether the file holds the whole segment and is not being modified.
func (f *segmentFile) isFullyWritten() bool {
	return f.Size() > 0 && f.exists && f.Written() == f.Size() && !f.busy && !f.PartialSuspect() && !f.Unresolved()
}
