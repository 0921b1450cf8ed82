package store

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// recoveryPlan lists what recovery has to change so that the files hold the replayed logs.
type recoveryPlan struct {
	provenBelow uint64 // see framesToProve
	// garbage is removed before the writes, which may need its space. It includes the stale index files, which the new
	// checkpoint would make count as valid.
	garbage   []event.File
	writes    []segmentWrite // at most one for each segment
	leftovers []event.File   // to remove once the new checkpoint is published
}

// segmentWrite completes one segment from memory.
type segmentWrite struct {
	p      *Partition
	f      *segmentFile
	blocks []byteRange // in ascending order; each has at most maxWriteBytes
}

// byteRange is the byte range [from, to) of a file.
type byteRange struct{ from, to int64 }

func overlaps(list []byteRange, s byteRange) bool {
	return slices.ContainsFunc(list, func(x byteRange) bool { return x.from < s.to && s.from < x.to })
}

// neededOnDisk returns how many bytes of f recovery has nowhere but in its file: those that the checkpoint covers and
// no truncation has discarded, less a last block that the journal has too.
func (f *segmentFile) neededOnDisk() int64 {
	if f.PartialSuspect() {
		return floorBlock(f.Written())
	}
	return f.Written()
}

// listPartitions lists the directories of the partitions that the checkpoint names or the journal creates. Any other
// directory is not known to be ours, and is left alone.
func (r *recovery) listPartitions(*event.Buf) {
	created := map[event.TP]bool{}
	for _, x := range r.entries {
		if x.Kind == journal.EntryCreate {
			created[x.TP] = true
		}
	}
	for _, g := range r.parts.deleted {
		r.discardedIn[g.p.tp] = 0
	}
	r.listings = map[event.TP][]event.FileInfo{}
	forEach(r, r.dirs, maxRecoveryOps, func(dir event.FileInfo, out *event.Buf) {
		tp := dir.File.TP()
		if dir.File.Kind == event.DirTombstone {
			out.Hit("store/tombstone-resumed")
			r.plan.garbage = append(r.plan.garbage, dir.File)
			return
		}
		r.listings[tp] = nil
		_, deleted := r.discardedIn[tp]
		if _, found := r.parts.search(tp); found || deleted || created[tp] {
			r.disk.list(dir.File, func(files []event.FileInfo, _ *event.Buf) { r.listings[tp] = files }, out)
		}
	})
}

// matchFiles compares the replayed logs with their directories.
func (r *recovery) matchFiles(out *event.Buf) {
	for _, p := range r.parts.live {
		r.matchDirectory(p, out)
	}
	// The running store removes the directory of a deleted partition. If the partition was created again, it keeps the
	// directory, where any files of its predecessor are leftovers or are overwritten.
	for _, g := range r.parts.deleted {
		_, g.p.hasDir = r.listings[g.p.tp]
		g.applied = journalPosition{}
		if _, recreated := r.parts.search(g.p.tp); recreated || !g.p.hasDir {
			g.finish()
		} else {
			for _, info := range r.listings[g.p.tp] {
				r.planRemoval(info.File, out)
			}
			r.listings[g.p.tp] = nil
		}
	}
	r.parts.pruneDeletions(1)
	r.listings = nil
}

// matchDirectory notes which files of p exist. A segment that is shorter than the checkpoint says is damaged.
func (r *recovery) matchDirectory(p *Partition, out *event.Buf) {
	for _, f := range p.obsolete {
		f.DropRanges()
	}
	p.obsolete = nil
	_, p.hasDir = r.listings[p.tp]
	for _, info := range r.listings[p.tp] {
		switch f := p.fileNamed(info.File); {
		case info.File.Kind != event.FileSegment && info.File.Kind != event.FileIndex:
		case f == nil:
			r.planRemoval(info.File, out)
		case info.File.Kind == event.FileIndex:
			f.indexed = f.canTrustIndex()
			f.staleIndex = !f.indexed
		default:
			f.exists, f.dirSynced = true, true // Recovery syncs before it writes.
			f.SetLength(info.Size)
		}
	}
	for i, f := range p.files {
		if mutant.Enabled(mutant.LengthTrusted) {
			r.parts.unwritten -= f.TrustFile()
		}
		if f.Unresolved() && 0 < f.Length() && f.Length() < f.neededOnDisk() {
			// The file was already truncated before the crash, so the truncation point is at or before its end.
			f.Shrink(f.Length())
			f.ShrinkToUnknown()
		}
		if g := &p.log.Segments()[i]; f.Length() < f.neededOnDisk() {
			out.Hit("store/segment-missing")
			p.markDamaged(Damage{From: g.Base, To: max(g.End, g.Base+1), Kept: true, Reason: fmt.Sprintf(
				"are not in their segment: %s has %d of %d bytes",
				r.pathOf(p, event.FileSegment, f).Path(), f.Length(), f.Written())})
			f.LosePartial()
			if len(f.Ranges().Overlapping(floorBlock(f.Written()), f.Written())) > 0 {
				f.exact = false // A chunk still has the last block, which cutting the file would replace with zeros.
			}
		}
		if !f.staleIndex {
			f.reusableBelow = 0
		}
	}
}

// planRemoval plans when to remove a file that is in no log.
func (r *recovery) planRemoval(file event.File, out *event.Buf) {
	switch {
	case file.Kind != event.FileSegment && file.Kind != event.FileIndex:
	case r.isGarbage(file, max(r.plan.provenBelow, r.hard.durable.Super.Durable)):
		r.plan.garbage = append(r.plan.garbage, file)
	default:
		out.Hit("store/copied-segment-kept")
		r.plan.leftovers = append(r.plan.leftovers, file)
	}
}

// isGarbage reports whether no later recovery can need a segment or index file, given that the frames below provenBelow
// are proven. The running store removes files by the same rule. A file that is in no log is still needed if the replay
// has put its directly written batches into another segment, or has found one of them torn.
func (r *recovery) isGarbage(file event.File, provenBelow uint64) bool {
	seq, discards := r.discardedIn[file.TP()]
	i, found := r.parts.search(file.TP())
	if discards && seq >= provenBelow {
		return false
	}
	if !found {
		return discards
	}
	p := r.parts.live[i]
	if mutant.Enabled(mutant.CopiedSegmentRemoved) {
		return p.fileNamed(file) == nil
	}
	return p.fileNamed(file) == nil && r.directEnds[file] <= p.log.Start()
}

// readLastBlocks loads the partial last block of each segment that will be extended or truncated, unless the journal
// has supplied it.
func (r *recovery) readLastBlocks(*event.Buf) {
	forEach(r, r.parts.live, maxRecoveryOps, func(p *Partition, out *event.Buf) {
		for _, f := range p.files {
			isFinal := f.sealed && f.Written() == f.Size() && f.Length() == f.Size()
			if int64(len(f.Partial())) != f.Written()%event.BlockSize && !isFinal {
				r.readLastBlock(p, f, out)
			}
		}
	})
}

// readLastBlock reads the block in which the checkpointed bytes of f end, and verifies it against the checkpoint.
func (r *recovery) readLastBlock(p *Partition, f *segmentFile, out *event.Buf) {
	from, size := floorBlock(f.Written()), int(f.Written()%event.BlockSize)
	valid := func(block []byte) bool { return len(block) >= size && f.IsExpectedPartial(block[:size]) }
	r.disk.readVerified(r.pathOf(p, event.FileSegment, f), from, from+event.BlockSize, valid,
		func(block []byte, err error, out *event.Buf) {
			f.ExamineGarbage(block[min(size, len(block)):])
			switch {
			case valid(block):
				f.LoadPartial(block[:size])
			case f.Unresolved():
				// The block may lie after the truncation point, where a power loss can leave anything. The scan for
				// that point reads and verifies the batches before it.
				f.LoadPartial(nil)
			default:
				out.Hit("store/head-lost")
				f.LosePartial()
				f.exact = false // Cutting the file inside that block would journal the zeros as its content.
				// Mark only the last offset. Earlier blocks are intact, and a read will find the exact range.
				end := p.segment(f).End
				if next := p.tail.at(f.base, f.Written()); next != nil && next.file == f {
					end = next.base
				}
				err = cmp.Or(err, errors.New("the last block fails its checksum"))
				p.markDamaged(Damage{From: end - 1, To: end, Kept: true,
					Reason: "are in a damaged last block: " + err.Error()})
			}
		}, out)
}

// recheckDamage forgets the damage of segments that verify again.
func (r *recovery) recheckDamage(out *event.Buf) { r.again = !r.patcher.recheck.advanceFirstRound(out) }

// scanSegments finds the byte positions of truncations, and then rebuilds the derived state that they have left stale.
func (r *recovery) scanSegments(out *event.Buf) {
	for _, p := range r.parts.live {
		for _, f := range p.files {
			if f.Unresolved() {
				r.reader.resolveTruncation(p, f, out)
			}
		}
		r.reader.rebuildDerived(p, out)
	}
}

// loadStaleIndexes keeps the entries of stale index files that are still correct (index_reuse.go).
func (r *recovery) loadStaleIndexes(out *event.Buf) {
	for _, p := range r.parts.live {
		for _, f := range p.files {
			if f.hasReusableIndex() && p.segment(f).Index.From > 0 {
				r.indexes.load(p, f, out)
			}
		}
	}
}

// makePlan lists the writes that each segment needs, and ends the part of recovery that only reads.
func (r *recovery) makePlan(*event.Buf) {
	for _, p := range r.parts.live {
		for _, f := range p.files {
			if f.staleIndex && !f.isOnlyShortened() {
				r.plan.garbage = append(r.plan.garbage, r.pathOf(p, event.FileIndex, f))
				f.staleIndex, f.reusableBelow = false, 0
			}
			if f.neededOnDisk() < f.Size() {
				direct := r.directBlocks[r.pathOf(p, event.FileSegment, f)]
				blocks := blocksToWrite(byteRange{floorBlock(f.Written()), ceilBlock(f.Size())}, direct)
				r.plan.writes = append(r.plan.writes, segmentWrite{p, f, blocks})
			}
		}
	}
	r.phase = recoveryExecuting
}

// isOnlyShortened reports whether the replay has cut and sealed f, and added nothing to it. Its index file then is
// either correct or covers more than the segment, which a reader notices. It can stay for the next recovery, which
// needs it to find the same cut without reading the whole segment.
func (f *segmentFile) isOnlyShortened() bool {
	return f.sealed && 0 < f.Size() && f.Size() == f.Written() && f.Size() < f.Submitted()
}

// blocksToWrite splits all into writes, and leaves out the blocks that direct writes have filled already.
func blocksToWrite(all byteRange, direct []byteRange) (list []byteRange) {
	at := all.from
	for _, skip := range append(slices.Clip(direct), byteRange{all.to, all.to}) {
		for end := min(skip.from, all.to); at < end; at += maxWriteBytes {
			list = append(list, byteRange{at, min(at+maxWriteBytes, end)})
		}
		at = max(all.from, skip.to)
	}
	return list
}
