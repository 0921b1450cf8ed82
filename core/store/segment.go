package store

import "github.com/highwater-log/highwater/core/event"

// segfile is the file of one segment: how far its bytes have come on their way to the disk. One operation of it is under
// way at a time, so no two writes can touch one block (S-2).
//
//	0             floor(written)   written        durable        size
//	|---------------------|-----------|--------------|-------------|
//	  full blocks, done     head        in memory,     in memory,
//	                        (done,      journal has    journal has
//	                        partial)    it durably     it in flight
type segmentFile struct {
	base      int64
	size      int64 // bytes of batches: what the log says
	durable   int64 // below it, the journal has every byte durably: these may be written
	written   int64 // below it, every byte was written (durable only after the next SyncFs)
	submitted int64 // below it, bytes were handed to a write, done or under way
	target    int64 // to be written up to here, a partial last block included
	length    int64 // size of the file as it is known
	// head are the bytes [floor(written), written): the part of a partial block that is in the file already.
	head []byte
	// headCRC is what the checkpoint says of head, while vouched; used in recovery only.
	headCRC    uint32
	hasHeadCRC bool
	// suspect: a crash may have torn the block of head in the file, or it has rotted, so it is written again from memory.
	headSuspect bool
	// prefixSeq is the frame that holds the bytes of the last block up to where an append went on (WAL4).
	prefixSeq uint64
	// leftover: behind size, the last block of the file may have other bytes than zeros (leftover.go).
	trailingGarbage bool
	// cutSeq is the frame that must be durable before the file is cut, removed or mended from head: the truncation, the prefix, or 0.
	guardSeq uint64
	// direct are the ranges behind written that do not take the way of write-behind, in order.
	direct []*extent
	// laps counts reuses of the file from byte 0. A completion of an earlier lap says nothing about this one.
	resets int
	// reserveAt is when more of the file may be reserved: there was no room.
	preallocateAt event.Time

	createSeq    uint64 // the frame that must be durable before the file is made: its creation or roll
	wantsDirect  bool   // large batches come: it is to exist before write-behind needs it
	dirSynced    bool   // its entry in the directory is durable
	exists       bool   // on the disk, as far as this store ordered it
	busy         bool   // an operation is under way
	patching     bool   // and writes over blocks that readers could want
	sealed       bool   // takes no appends any more
	exact        bool   // is to be cut to size: sealed, or the store stops
	unresolved   bool   // size is a floor: the exact one is being looked up
	checkpointed bool   // a checkpoint has it; used in recovery only
	indexed      bool   // an index file of its bytes is there
	indexedBytes int64  // bytes that it speaks of, while indexed; 0 where nobody has looked yet
	indexDue     bool   // not sealed, and the index file is to be written all the same
	savingIndex  bool   // the index file is being written
	unindexed    bool   // its index is not wholly known: there is nothing to write
	staleIndex   bool   // an index file from before a truncation may be there, and has to go
	awaited      bool   // the checkpoint under way waits for it
	indexing     bool   // its index is being looked up
	readers      int    // reads under way
	indexWaiters []func(reason string, out *event.Buf)
	parked       []*cursor // wait for the end of the operation under way
}

// settled reports whether the file needs nothing any more, until the log changes.
func (f *segmentFile) isSettled() bool {
	return !f.busy && !f.savingIndex && !f.unresolved && !f.trailingGarbage && f.reachedTarget() && (!f.sealed || !f.wantsIndex())
}

// reached reports whether everything that was asked of the file's bytes is done.
func (f *segmentFile) reachedTarget() bool {
	return f.written >= f.target && !f.headSuspect && !f.staleIndex && (!f.exact || !f.exists || f.length == f.finalLength())
}

// goal is how long the file is to be in the end.
func (f *segmentFile) finalLength() int64 {
	if f.trailingGarbage {
		return max(f.size, min(f.length, ceilBlock(f.size)))
	}
	return f.size
}

// readable is the byte below which the file may be read: full blocks, and the last one too where it will never be written
// again and is not being cut now. What is behind is in memory, or will be readable when the operation under way ends.
func (f *segmentFile) readableEnd() int64 {
	if f.written == f.size && !f.busy && !f.headSuspect && (f.sealed || f.exact && f.length == f.finalLength()) {
		return f.size
	}
	return floorBlock(f.written)
}

// hold keeps the file from being cut, emptied or removed while it is read.
func (lr *logReader) pin(f *segmentFile) {
	f.readers++
	lr.inFlight++
}

// letGo ends a hold.
func (lr *logReader) unpin(p *Partition, f *segmentFile) {
	lr.inFlight--
	if f.readers--; f.readers == 0 {
		lr.segments.enqueue(p)
	}
}

// restart empties the file for another use: its bytes on the disk are no truth any more.
func (f *segmentFile) reset() {
	f.resets++
	f.direct = nil
	f.size, f.durable, f.written, f.submitted, f.target = 0, 0, 0, 0, 0
	f.head, f.prefixSeq, f.hasHeadCRC, f.headSuspect = nil, 0, false, false
	f.invalidateIndex()
	f.sealed, f.exact, f.unresolved, f.trailingGarbage = false, false, false, false
}

// nextWrite is the range of bytes to be written now: whole blocks if there are enough of them, and the partial last one
// if the target wants it, up to where a direct write went. from is a block boundary.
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
		to = at // no more comes before it
	} else if ok {
		to = min(to, at)
	}
	to = min(to, from+maxWriteBytes)
	return from, to, to > f.written || f.headSuspect
}

// hasWork reports whether bytes that have just become durable in the journal give the file something to do: to be written; to be made, for direct writes;
// or, where direct writes had brought everything there before, to be cut to size, for which a checkpoint may wait.
func (f *segmentFile) hasWork(threshold int64) bool {
	from, to, ok := f.nextWrite(threshold)
	return ok && to > from || f.wantsDirect && !f.dirSynced || f.exact && !f.isSettled()
}

// maxWrite is the size of one write-behind write, in bytes.
const maxWriteBytes = 1 << 20
