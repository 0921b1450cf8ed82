package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/retained"
	"github.com/highwater-log/highwater/core/store/journal"
)

// While the disk is busy, batches that went through the journal are not copied to their segments
// (docs/internals/design/storage.md#retained-chunks). Write-behind is deferred, and the next checkpoint retains the
// full chunks. The segment file gets a hole in place of their bytes:
//
//	written                                                size
//	   |--- written --|######## retained range ########|-- written --|
//	    up to a block   whole blocks, read from chunks   the last block, and batches in the journal's active chunk
//
// Positions, indexes, checksums and the partial last block are thus the same as if every byte had been copied. Only
// diskIO.readInto knows the difference (retain_read.go), and a write to the file replaces the range that it covers.

// RetainConfig controls when a store retains journal chunks. The zero value never does.
type RetainConfig struct {
	MaxRanges int        // ranges from which no more are created; bounds memory and the size of a checkpoint
	Backlog   int64      // mean bytes that wait for a flush from which all chunks are retained; 0 to ignore that
	MinBatch  int        // average size in bytes below which batches are too scattered to read well
	MinRange  int64      // size in bytes below which a segment's new bytes are copied
	Percent   int        // share of the chunks that their ranges must fill for all of them to be retained
	Slack     int64      // bytes of unused space in retained chunks that are allowed besides maxUnusedPercent
	FanIn     int        // sets that one merge replaces; 0 for no merges
	MaxAge    event.Time // running time from the removal of a record to the end of the set that holds it
	CopyRate  int64      // bytes per second that moves are expected to reach; 0 if they may begin at MaxAge
}

// checkpointBytes returns the journal occupancy at which a checkpoint is due.
func (c *Config) checkpointBytes() int64 {
	return max(c.ChunkSize*int64(c.MaxChunks)*int64(c.CheckpointAt)/100, 1)
}

func (c *Config) retainPolicy() retained.Policy {
	return retained.Policy{
		Threshold: c.checkpointBytes(), Age: c.CheckpointAge, Percent: int64(c.Retain.Percent),
		Backlog: c.Retain.Backlog,
	}
}

// retainer decides at each checkpoint which chunks to retain and to recycle.
type retainer struct {
	*env
	journal  *journal.Journal
	disk     *diskIO
	parts    *partitionSet
	mover    *consolidator
	segments *segmentWriter

	sets          retained.Sets
	policy        retained.Policy
	allowed       bool       // see AllowRetainedChunks
	deferring     bool       // the next checkpoint is expected to retain chunks
	pausedUntil   event.Time // after the disk was full
	ranges        int        // number of retained ranges at the last checkpoint
	indexWrites   int        // writes to new sets, which the checkpoint waits for
	agesSavedAt   event.Time // when the last checkpoint began
	submittedFrom int64      // Journal.SubmittedBytes then
}

// AllowRetainedChunks lets the store retain journal chunks. Only a shard that serves partitions does so.
func (s *Store) AllowRetainedChunks() { s.retain.allowed = true }

// noteAppend records that the last batch of p, of size bytes, was just staged in frame seq. crc may be 0.
func (rt *retainer) noteAppend(p *Partition, seq uint64, size int, crc uint32) {
	b := &p.tail.list[len(p.tail.list)-1]
	b.frame, b.inFrame, b.crc = seq, int32(rt.journal.StagedBody()-size), crc
	rt.noteJournaled(int64(size), 1)
}

// noteJournaled records that count batches with a total of size bytes were just staged.
func (rt *retainer) noteJournaled(size int64, count int) {
	if size >= int64(count*rt.cfg.Retain.MinBatch) {
		rt.policy.NoteLarge(size)
	}
}

// notePayload records that an entry of p with a payload was just staged in frame seq.
func (rt *retainer) notePayload(p *Partition, e *journal.Entry, seq uint64) {
	f := p.active()
	if e.Kind == journal.EntryPrefix {
		f = p.file(e.Base)
	}
	f.journaled = f.journaled.Union(retained.Frames{First: seq, End: seq + 1})
	// A partial block holds removed batches if the log starts in it, or after its segment.
	start := p.StagedStart()
	if e.Kind == journal.EntryPrefix && f.base < start && (p.segment(f).End <= start || e.Pos < p.Position(start).Max) {
		rt.noteRemoval(f)
	}
}

// noteRemoval gives a deadline to the sets that may hold copies of removed records of the given segments.
func (rt *retainer) noteRemoval(files ...*segmentFile) {
	for _, f := range files {
		rt.sets.NoteRemoval(f.journaled, rt.now)
		f.journaled = retained.Frames{} // A later removal cannot bring those deadlines forward.
	}
}

// noteReplacement is noteRemoval for the segments that f replaces if erase is set. Otherwise f inherits their frames.
func (rt *retainer) noteReplacement(f *segmentFile, old []*segmentFile, erase bool) {
	if erase {
		rt.noteRemoval(old...)
		return
	}
	if mutant.Enabled(mutant.ReplacementForgetsFrames) {
		return
	}
	for _, o := range old {
		f.journaled = f.journaled.Union(o.journaled)
	}
}

// noteTrim is noteRemoval for the records of p that a trim to start removes.
func (rt *retainer) noteTrim(p *Partition, start int64) {
	if mutant.Enabled(mutant.TrimKeepsChunks) {
		return
	}
	for _, f := range p.files {
		if f.base >= start {
			break
		}
		rt.noteRemoval(f)
	}
}

// defers reports whether the unwritten bytes of f wait for the next checkpoint. Space that the file already has is
// filled first.
func (rt *retainer) defers(f *segmentFile) bool {
	return rt.deferring && !rt.stopRequested && !f.awaited && !f.wantsDirect && !f.HasExtents() &&
		f.Length() <= ceilBlock(f.Written()) && !f.PartialSuspect() && !f.HasGarbage()
}

// mayRetain reports whether the store's state allows new ranges.
func (rt *retainer) mayRetain() bool {
	return rt.allowed && rt.ranges < rt.cfg.Retain.MaxRanges && rt.cfg.Retain.MaxAge > 0 && rt.state == Ready &&
		!rt.stopRequested && !rt.cfg.Consolidate && !rt.disk.isFull() && rt.now >= rt.pausedUntil &&
		!rt.mover.isBehind() && rt.hasSpace()
}

// hasSpace reports whether the disk has room for deferred batches, and for the reserve that moves need.
func (rt *retainer) hasSpace() bool {
	b := &rt.disk.budget
	return !b.isExhausted() && (!b.known || rt.disk.hasReserve() || b.share >= 2*rt.journal.Capacity())
}

// beginCheckpoint retains and recycles chunks for the checkpoint of the given generation, which covers the frames below
// seq and the entries staged since the given time. It returns the last section of the image.
func (rt *retainer) beginCheckpoint(generation, seq uint64, since event.Time, out *event.Buf) []byte {
	diskHasTime := rt.policy.Measure(since, rt.now, rt.journal.SubmittedBytes()-rt.submittedFrom)
	if diskHasTime {
		out.Hit("store/chunks-copied-on-idle-disk")
	}
	if rt.deferring && rt.mayRetain() && rt.disk.hasReserve() {
		rt.retainChunks(rt.journal.Retainable(seq), out)
		rt.recycleChunks(generation-1, out)
	}
	if rt.allowed && rt.state == Ready && !rt.stopRequested && !rt.cfg.Consolidate && rt.disk.hasReserve() &&
		!rt.disk.isFull() {
		rt.mergeSets(generation-1, out)
	}
	snapshot := retained.Snapshot{Ring: rt.journal.Layout()}
	for _, set := range rt.sets.List {
		if set.Unsaved {
			set.Unsaved, set.SavedBy = false, generation
		}
		if set.ID >= 0 {
			snapshot.Sets = append(snapshot.Sets, set)
		}
	}
	rt.listRanges(&snapshot)
	rt.setDeferring(rt.mayRetain() && rt.policy.ExpectsRetention())
	rt.reviewDirectWrites()
	rt.submittedFrom, rt.agesSavedAt = rt.journal.SubmittedBytes(), rt.now
	return snapshot.Encode(rt.now)
}

func (rt *retainer) listRanges(snapshot *retained.Snapshot) {
	rt.ranges = 0
	if len(snapshot.Sets) == 0 {
		return
	}
	inSets := rt.sets.Frames()
	for _, p := range rt.parts.live {
		for _, f := range p.files {
			if frames := f.journaled.Intersect(inSets); len(f.Ranges()) > 0 || !frames.IsEmpty() {
				rt.ranges += len(f.Ranges())
				snapshot.Segments = append(snapshot.Segments,
					retained.Segment{TP: p.tp, Base: f.base, Revision: f.revision, Frames: frames, Ranges: f.Ranges()})
			}
		}
	}
}

// setDeferring starts or ends the deferral of write-behind.
func (rt *retainer) setDeferring(deferring bool) {
	if deferring != rt.deferring {
		rt.deferring, rt.sets.Changed = deferring, true
		rt.journal.ExpectRetainedChunks(deferring)
	}
}

// reviewDirectWrites ends the direct writes of partitions that get mostly small batches, if those can be retained. It
// frees the space that was preallocated for them, which would otherwise have to be filled with copies first.
func (rt *retainer) reviewDirectWrites() {
	for _, p := range rt.parts.live {
		p.rate.largeLead /= 2
		if !rt.deferring || p.rate.largeLead > 0 || p.active().neededLength > 0 {
			continue
		}
		f := p.active()
		f.wantsDirect = false
		if mutant.Enabled(mutant.PreallocationKept) {
			continue
		}
		if f.Length() > f.UsedLength() && len(p.damage) == 0 {
			f.excessBlocks = true
			rt.segments.enqueue(p)
		}
	}
}

// candidate is the part of a segment that could become a range.
type candidate struct {
	f        *segmentFile
	from, to int64
	pieces   []retained.Piece
}

// retainChunks makes a set of as many of the chunks x as the policy allows.
func (rt *retainer) retainChunks(x journal.Extent, out *event.Buf) {
	if x.Len() == 0 {
		return
	}
	list, usable := rt.findCandidates(x)
	n := rt.policy.Choose(x.Len(), int64(x.Len())*rt.cfg.ChunkSize, usable)
	for n > 0 && !rt.journal.CanRetain(x.Prefix(n)) {
		n--
	}
	if n < x.Len() {
		out.Hit("store/chunks-too-sparse")
		x = x.Prefix(n)
		list, _ = rt.findCandidates(x)
	}
	if len(list) == 0 {
		return
	}
	out.Hit("store/chunks-retained")
	set := &retained.Set{ID: rt.sets.NextID, Chunks: rt.journal.Retain(x), Unsaved: true}
	slices.Sort(set.Chunks)
	set.Frames.First, set.Frames.End = x.Frames()
	rt.sets.AddRetained(set, rt.now)
	rt.eraseLeftovers(set, rt.journal.Leftovers(x), out)
	for _, c := range list {
		r := retained.Range{From: c.from, To: c.to, Bytes: c.to - c.from, Set: set}
		set.Index, r.Table = retained.AppendTable(set.Index, c.pieces)
		c.f.Retain(r)
	}
	rt.writeIndex(set, out)
}

// eraseLeftovers writes zeros over the old frames in the chunks of a new set, which nothing else would erase. The
// checkpoint waits for that, and syncs the files.
func (rt *retainer) eraseLeftovers(set *retained.Set, list []journal.Hole, out *event.Buf) {
	if mutant.Enabled(mutant.LeftoversRetained) {
		return
	}
	set.Erasing = len(list) > 0
	if !set.Erasing {
		return
	}
	out.Hit("store/leftovers-erased")
	next := &list[0]
	file, at, size := chunkFile(rt.cfg.Machine, next.Chunk), next.From, min(next.To-next.From, maxWriteBytes)
	next.From += size
	if next.From == next.To {
		list = list[1:]
	}
	memory := rt.cfg.Alloc(int(size))
	clear(memory.Bytes[:size])
	rt.indexWrites++
	rt.disk.write(file, at, memory.Bytes[:size], false, func(out *event.Buf) {
		out.Drop(memory)
		rt.eraseLeftovers(set, list, out)
		rt.indexWrites--
	}, out)
}

// findCandidates returns the ranges that a set of the chunks x would have, and their total size.
func (rt *retainer) findCandidates(x journal.Extent) (list []candidate, bytes int64) {
	for _, p := range rt.parts.live {
		for _, f := range p.busy {
			if c, ok := rt.findCandidate(p, f, x); ok {
				list = append(list, c)
				bytes += c.to - c.from
			}
		}
	}
	return list, bytes
}

// findCandidate returns the last run of unwritten batches of f that are in x. It leaves a block at each end to
// write-behind, so that the file exists and has its full length.
func (rt *retainer) findCandidate(p *Partition, f *segmentFile, x journal.Extent) (c candidate, ok bool) {
	c = candidate{f: f, from: floorBlock(max(f.Submitted(), f.Length())) + event.BlockSize}
	if f.wantsDirect || f.Size()-c.from < rt.cfg.Retain.MinRange {
		return c, false
	}
	for _, b := range p.tail.from(f.base, c.from) {
		if b.file != f {
			break
		}
		chunk, body, found := x.Locate(b.frame)
		if !found {
			continue
		}
		if n := len(c.pieces); n > 0 && c.pieces[n-1].End() != b.pos {
			c.pieces = c.pieces[:0]
		}
		crc := b.crc // Reading thousands of batch headers here would stall the shard for milliseconds.
		if crc == 0 {
			crc = b.batch.Checksum()
		}
		c.pieces = append(c.pieces, retained.Piece{
			Pos: b.pos, Len: int64(len(b.batch)), Chunk: chunk, Offset: body + int64(b.inFrame), CRC: crc,
		})
	}
	if len(c.pieces) == 0 {
		return c, false
	}
	first, end := c.pieces[0].Pos, c.pieces[len(c.pieces)-1].End()
	c.from, c.to = max(c.from, ceilBlock(first)), floorBlock(min(end, f.Size()-1))
	return c, c.to-c.from >= max(rt.cfg.Retain.MinRange, 1) && end-first >= int64(len(c.pieces)*rt.cfg.Retain.MinBatch)
}

// writeIndex writes both copies of a new set's index. The checkpoint waits for that, and syncs the file.
func (rt *retainer) writeIndex(set *retained.Set, out *event.Buf) {
	set.IndexSize = ceilBlock(int64(len(set.Index)))
	content := make([]byte, 2*set.IndexSize)
	copy(content, set.Index)
	copy(content[set.IndexSize:], set.Index)
	file := chunkIndexFile(rt.cfg.Machine, set.ID)
	rt.indexWrites++
	rt.disk.create(file, func(out *event.Buf) {
		rt.disk.writePadded(file, 0, content, false, func(*event.Buf) {
			rt.indexWrites--
			set.Index, rt.sets.Changed = nil, true
		}, out)
	}, out)
}

// recycleChunks replaces the chunks that leave the ring with those of free sets. generation is that of the newest
// durable checkpoint.
func (rt *retainer) recycleChunks(generation uint64, out *event.Buf) {
	for _, set := range rt.sets.List {
		free := set.IsFree(generation)
		if mutant.Enabled(mutant.LiveChunkRecycled) {
			free = set.Live < rt.cfg.ChunkSize && set.Readers == 0 && !set.Unsaved && generation >= set.SavedBy
		}
		for free && !set.Suspect && len(set.Chunks) > 0 && rt.journal.Recyclable() > 0 {
			out.Hit("store/chunk-recycled")
			rt.journal.Recycle(set.Chunks[0])
			set.Chunks = set.Chunks[1:]
		}
	}
}

// restore adopts the sets and ranges of a checkpoint whose partitions are loaded.
func (rt *retainer) restore(snapshot *retained.Snapshot) {
	for _, set := range snapshot.Sets {
		set.RemovedAt += rt.now
		rt.sets.Add(set)
	}
	for _, g := range snapshot.Segments {
		i, found := rt.parts.search(g.TP)
		if !found {
			continue
		}
		// The image omits the segments of a trim that was in progress.
		if f := rt.parts.live[i].fileNamed(event.File{Base: g.Base, Revision: g.Revision}); f != nil {
			f.journaled = g.Frames
			for _, r := range g.Ranges {
				f.RestoreRange(r)
			}
		}
	}
}

// reconcile compares the restored sets with the files in the journal directory. The files that belong to neither the
// ring nor a set were left by a crash, and become a set, to be removed. Reads report the loss of any other.
func (rt *retainer) reconcile(ring journal.Layout, files []event.FileInfo, out *event.Buf) {
	sizes := make(map[event.File]int64, len(files)) // of the files that no set has claimed; never iterated
	for _, info := range files {
		sizes[info.File] = info.Size
	}
	for _, set := range rt.sets.List {
		for _, number := range set.Chunks {
			file := chunkFile(rt.cfg.Machine, number)
			set.Suspect = set.Suspect || sizes[file] != rt.cfg.ChunkSize
			delete(sizes, file)
		}
		for _, id := range set.Indexes() {
			delete(sizes, chunkIndexFile(rt.cfg.Machine, id))
		}
	}
	orphans := &retained.Set{ID: -1, Suspect: true}
	for _, info := range files {
		switch _, unclaimed := sizes[info.File]; {
		case !unclaimed:
		case info.File.Kind != event.FileChunk:
			orphans.MemberIDs = append(orphans.MemberIDs, info.File.Base)
		case !ring.Contains(info.File.Base):
			orphans.Chunks = append(orphans.Chunks, info.File.Base)
		}
	}
	if len(orphans.Chunks)+len(orphans.MemberIDs) > 0 {
		out.Hit("store/chunk-orphaned")
		rt.sets.Add(orphans)
	}
}

// forget removes a set from the store's state, before its files are removed.
func (rt *retainer) forget(set *retained.Set) {
	rt.sets.List = slices.DeleteFunc(rt.sets.List, func(s *retained.Set) bool { return s == set })
}

func chunkFile(m event.Machine, number int64) event.File {
	return event.File{Kind: event.FileChunk, Store: m, Base: number}
}

func chunkIndexFile(m event.Machine, set int64) event.File {
	return event.File{Kind: event.FileChunkIndex, Store: m, Base: set}
}
