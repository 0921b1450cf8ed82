package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Rewriter replaces sealed segments with a compacted one, one replacement at a time. It never overwrites a file: the
// new segment has a higher revision in its name.
//
//	Begin, Add, Write   the new file is written; it is not part of the log
//	Commit              the log in memory switches to it
//	checkpoint          syncs the new file and records the switch
//	checkpoint          the other checkpoint file records it too; the old files are removed
//
// The swap has no journal entry. Recovery uses the files that its checkpoint lists and removes the others, so a crash
// can undo a compaction but cannot leave half of one.
type Rewriter struct {
	*env
	disk     *diskIO
	direct   *directWriter
	writer   *logWriter
	segments *segmentWriter
	ckpt     *checkpointer

	job *rewrite // nil if no replacement is in progress
}

// rewrite is a replacement in progress.
type rewrite struct {
	p       *Partition
	file    *segmentFile // listed in p.obsolete until the commit, so that abandoning it needs no other cleanup
	log     *log.Log     // has the new segment as its only one
	written int64        // bytes submitted to the file
	pending []byte       // bytes from there on
	noSpace bool
}

// RewriteStatus is the progress of a replacement.
type RewriteStatus uint8

// Results of Rewriter.Write and Rewriter.Commit.
const (
	RewriteDone    RewriteStatus = iota
	RewritePending               // call again after the store's next event
	RewriteNoSpace               // the disk is full; the caller must call Abandon
)

// keepForever is the value of segmentFile.keepUntil for a file that is being built.
const keepForever = ^uint64(0)

// Rewriter returns the store's rewriter. Except for Abandon, its methods require a Ready store and a partition that
// is neither deleted nor damaged.
func (s *Store) Rewriter() *Rewriter { return &s.rewriter }

// Roll seals the active segment of p, which must not be empty. The caller must have checked AppendCapacity.
func (rw *Rewriter) Roll(p *Partition, out *event.Buf) { rw.writer.roll(p, out) }

// Inherit records that the next batches of p come from a log in state source; see log.Log.Inherit. The journal entry
// precedes those batches, and is omitted if nothing changes.
func (rw *Rewriter) Inherit(p *Partition, source event.Compaction, out *event.Buf) {
	if p.log.Inherited(source) == p.log.Compaction().Compaction {
		return
	}
	out.Hit("store/compaction-inherited")
	rw.direct.closeRun(p, out)
	rw.writer.stage(p, journal.Entry{
		Kind: journal.EntryCompaction, Base: source.Purged, End: source.Clean, Pos: source.Rewritten,
	})
	p.log.Inherit(source)
}

// Begin starts a new segment for p at offset base.
func (rw *Rewriter) Begin(p *Partition, base int64) {
	f := &segmentFile{base: base, revision: 1, keepUntil: keepForever}
	for _, other := range append([]*segmentFile{p.files[p.log.Find(base)]}, p.obsolete...) {
		if other.base == base {
			f.revision = max(f.revision, other.revision+1)
			rw.ckpt.expedite(other.keepUntil) // or quick passes would pile up copies of the log
		}
	}
	p.obsolete = append(p.obsolete, f)
	rw.job = &rewrite{p: p, file: f, log: log.New(rw.settings(), base)}
}

// Add copies b to the end of the new segment. To bound memory, the caller must alternate it with Write.
func (rw *Rewriter) Add(b record.Batch) {
	rw.job.log.Append(b)
	rw.job.pending = append(rw.job.pending, b...)
}

// Write writes the added batches once they amount to Config.WriteBehind bytes. On RewriteDone, more may be added.
func (rw *Rewriter) Write(out *event.Buf) RewriteStatus {
	n := floorBlock(int64(len(rw.job.pending)))
	if n < int64(rw.cfg.WriteBehind) {
		n = 0
	}
	status := rw.write(n, out)
	if status == RewritePending && len(rw.job.pending) < rw.cfg.WriteBehind {
		return RewriteDone // the caller can prepare the next write during this one
	}
	return status
}

// write takes the next step towards writing the first n pending bytes.
func (rw *Rewriter) write(n int64, out *event.Buf) RewriteStatus {
	x, f := rw.job, rw.job.file
	name := rw.pathOf(x.p, event.FileSegment, f)
	switch {
	case f.busy, rw.segments.parts.hasPendingDeletion(x.p.tp): // the directory is still that of a deleted partition
	case x.noSpace:
		return RewriteNoSpace
	case n > 0 && !f.exists:
		f.exists, x.p.hasDir = true, true
		out.CreateFile(rw.register("create", nil, 0), name)
	case n > 0:
		n = min(n, maxWriteBytes)
		memory := rw.cfg.Alloc(int(ceilBlock(n)))
		data := memory.Bytes[:ceilBlock(n)]
		clear(data[copy(data, x.pending[:n]):])
		out.WriteFile(rw.register("write", memory, ceilBlock(n)), name, x.written, data, false)
		x.pending = x.pending[:copy(x.pending, x.pending[n:])]
		x.written += n
		f.SetLength(ceilBlock(x.written))
	case f.Length() > x.written:
		f.SetLength(x.written)
		out.TruncateFile(rw.register("truncate", nil, 0), name, f.Length())
	default:
		return RewriteDone
	}
	return RewritePending
}

// register begins an operation on the new file. A write has size bytes in memory. Unlike other operations it is not
// retried on a full disk, where it would compete with appends for the remaining space.
func (rw *Rewriter) register(what string, memory *event.Buffer, size int64) event.IOID {
	x := rw.job
	name, end := rw.pathOf(x.p, event.FileSegment, x.file), rw.segments.beginOp(x.p, x.file)
	return rw.disk.register(func(ev *event.Event, out *event.Buf) {
		out.Drop(memory)
		if ev.Status == event.StatusNoSpace {
			x.noSpace = true
			end(out)
			return
		}
		rw.disk.handleResult(what, ev, retryableOp{file: name, size: size, then: end}, out)
	})
}

// Commit finishes the new segment, substitutes it for the sealed segments with the same offsets, and sets the log's
// compaction state. Reads in flight start again.
//
// If erase is set, the copies that retained chunks have of the old segments get the deadline RetainConfig.MaxAge, which
// makes the store move the other records in those chunks. Otherwise they get it with the next such removal from the new
// segment.
func (rw *Rewriter) Commit(state log.Compaction, erase bool, out *event.Buf) RewriteStatus {
	if status := rw.write(int64(len(rw.job.pending)), out); status != RewriteDone {
		return status
	}
	p, f, g := rw.job.p, rw.job.file, *rw.job.log.Active()
	first, last := p.log.Find(g.Base), p.log.Find(g.End-1)
	old := slices.Clone(p.files[first : last+1])
	if slices.ContainsFunc(old, func(f *segmentFile) bool { return f.busy || f.awaited || !f.reachedTarget() }) {
		return RewritePending
	}
	if slices.ContainsFunc(p.busy, func(f *segmentFile) bool { return f.base < g.Base && f.Written() < f.Size() }) {
		return RewritePending // The tail is about to drop the batches of the earlier segments too.
	}
	out.Hit("store/segments-replaced")
	rw.ckpt.captureBeforeChange(p)
	keepUntil := rw.ckpt.requestBothCopies()
	if mutant.Enabled(mutant.CompactRemovesEarly) {
		keepUntil = 0
	}
	for _, o := range old {
		o.keepUntil = keepUntil
		p.markObsolete(o.base, o.guardSeq)
	}
	p.tail.dropBelow(g.End, out)
	g.Revision = f.revision
	p.log.Replace(g, state)
	p.replacements++

	f.Adopt(g.Size)
	f.sealed, f.exact, f.keepUntil = true, true, 0
	p.obsolete = slices.DeleteFunc(p.obsolete, func(o *segmentFile) bool { return o == f })
	p.files = slices.Insert(p.files, first, f)
	p.markBusy(f) // to save its index
	rw.disk.noteObsoleteFiles()
	rw.ckpt.eraser.noteRemoval()
	rw.writer.retain.noteReplacement(f, old, erase)
	rw.segments.enqueue(p)
	rw.job = nil
	return RewriteDone
}

// Abandon discards the new segment, if there is one.
func (rw *Rewriter) Abandon() {
	if x := rw.job; x != nil {
		x.file.keepUntil = 0
		rw.segments.enqueue(x.p)
		rw.job = nil
	}
}

// requestBothCopies schedules checkpoints until both checkpoint files reflect the current state, and returns the
// generation at which they do. Recovery may fall back to the older one.
func (c *checkpointer) requestBothCopies() (generation uint64) {
	generation = c.generation + 2
	if c.phase != checkpointIdle {
		generation++
	}
	// An earlier request is higher if it counted on a checkpoint that has since been aborted.
	c.requested = max(c.requested, generation)
	c.markDirty()
	return generation
}

// expedite makes the checkpoints up to generation begin without delay.
func (c *checkpointer) expedite(generation uint64) { c.expedited = max(c.expedited, generation) }

// releaseObsolete runs after each checkpoint, and allows the removal of the obsolete files that have waited for it.
func (c *checkpointer) releaseObsolete() {
	if c.generation > c.requested {
		return
	}
	if c.generation < c.requested {
		c.markDirty()
	}
	for _, p := range c.parts.live {
		for _, f := range p.obsolete {
			if f.keepUntil != 0 && f.keepUntil <= c.generation {
				f.keepUntil = 0
				c.segments.enqueue(p)
			}
		}
	}
}

// logVersion tells a replacement of segments, after which a read can start again, from a truncation.
type logVersion struct{ generation, replacements int64 }

func (p *Partition) logVersion() logVersion { return logVersion{p.log.Generation(), p.replacements} }

// onlyReplacedSince reports whether segments were replaced since v, and the log was neither truncated nor deleted.
func (p *Partition) onlyReplacedSince(v logVersion) bool {
	n := p.replacements - v.replacements
	return n > 0 && !p.deleted && p.log.Generation()-v.generation == n
}
