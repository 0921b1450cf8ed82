package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// consolidator frees retained chunks. It removes the sets that nothing refers to, unless the journal is likely to
// recycle them, and moves the ranges of a set into their segment files when there is a reason:
//
//	too much of the retained space is unused   the emptiest set
//	the disk is full                           the emptiest set, one per checkpoint
//	a record in the set has been removed       in time to finish RetainConfig.MaxAge after that
//	Config.Consolidate, or MaxAge is 0         all sets
//
// A move verifies and writes one piece of a range at a time, as background I/O. It overwrites nothing: the file has a
// hole there, and the set is kept until a checkpoint has synced the file and recorded the move.
type consolidator struct {
	*env
	disk     *diskIO
	parts    *partitionSet
	retain   *retainer
	segments *segmentWriter
	ckpt     *checkpointer

	stats    RetainedStats // as of the last plan
	logBytes int64         // size of all segments as of the last plan, or 0 if the slack covers the unused space
	wasFull  bool
	blocked  bool          // operations wait for disk space, so no checkpoint could record a move
	resumeAt event.Time    // when to move again after ENOSPC
	dueAt    event.Time    // when to plan again even if nothing changes
	removing bool          // the files of a set are being removed
	source   *retained.Set // being moved, or nil
	targets  []moveTarget  // the segments that may still have a range in source
	moving   bool          // a step is in flight
}

type moveTarget struct {
	p *Partition
	f *segmentFile
}

// RetainedStats describes the journal chunks that a store has retained. All values are in bytes.
type RetainedStats struct {
	Live   int64  // parts of segments that are stored in them
	Unused int64  // the rest of the sets that have live bytes
	Free   int64  // sets without live bytes
	Moved  uint64 // copied to segments since the store was opened
}

// maxUnusedPercent limits the unused and free bytes relative to the size of all logs. Moves begin at moveAtPercent,
// which is above what the padding of new sets takes (retained.Policy).
const (
	maxUnusedPercent = 30
	moveAtPercent    = 28
)

// fullPause is for how many Config.CheckpointAge no chunks are retained after the disk was full.
const fullPause = 6

// ageSaveInterval is how often an idle store saves the ages of removals, which a crash would otherwise reset.
const ageSaveInterval = 600 * event.Second

// isBehind reports whether moves fail to keep the unused space within its limit.
func (c *consolidator) isBehind() bool { return c.stats.Unused > c.allowance() }

func (c *consolidator) allowance() int64 {
	return c.logBytes*maxUnusedPercent/100 + c.cfg.Retain.Slack
}

// isDrained reports whether a clean stop may proceed. It waits neither for disk space nor for damaged ranges.
func (c *consolidator) isDrained() bool {
	movable := func(set *retained.Set) bool { return set.Live > 0 && set.RetryAt == 0 }
	return !c.cfg.Consolidate || c.resumeAt != 0 || c.blocked || !slices.ContainsFunc(c.retain.sets.List, movable)
}

func (c *consolidator) nextDeadline() event.Time {
	switch {
	case c.state != Ready:
		return event.Never
	case c.retain.sets.Changed:
		return c.now
	case c.disk.isFull() != c.wasFull: // Another shard has reported a change since the last call of advance.
		return c.now
	}
	return c.dueAt
}

// advance starts whatever is due.
func (c *consolidator) advance(out *event.Buf) {
	if c.state != Ready {
		return
	}
	sets := &c.retain.sets
	if full := c.disk.isFull(); full != c.wasFull {
		c.wasFull, sets.Changed = full, true
		c.retain.pausedUntil = c.now + fullPause*c.cfg.CheckpointAge
		c.retain.setDeferring(false)
	}
	if blocked := c.disk.queuedRetries() > 0; blocked != c.blocked {
		c.blocked, sets.Changed = blocked, true
	}
	if c.source != nil {
		c.move(out)
	}
	for sets.Changed || c.now >= c.dueAt {
		sets.Changed = false
		c.plan(out)
		c.move(out)
	}
}

// plan removes a free set and chooses the next one to move.
func (c *consolidator) plan(out *event.Buf) {
	c.stats.Live, c.stats.Unused, c.stats.Free, c.dueAt = 0, 0, 0, event.Never
	unsaved := false // a set without ranges waits for a checkpoint
	aging := false   // a set with ranges has a deadline
	for _, set := range c.retain.sets.List {
		c.stats.Live += set.Live
		if set.Live > 0 {
			c.stats.Unused += c.size(set) - set.Live
			aging = aging || set.HoldsRemoved()
		} else {
			c.stats.Free += c.size(set)
			unsaved = unsaved || set.Unsaved || set.SavedBy > c.ckpt.generation
		}
		if set.Unsaved {
			c.ckpt.markDirty()
		}
		for _, at := range [...]event.Time{c.expiry(set), set.RetryAt, c.resumeAt} {
			if at > c.now {
				c.dueAt = min(c.dueAt, at)
			}
		}
	}
	c.logBytes = 0
	if c.stats.Unused+c.stats.Free > c.cfg.Retain.Slack/2 {
		c.logBytes = c.parts.segmentBytes()
	}
	if c.retain.deferring {
		c.ckpt.markDirty() // the next checkpoint notices if the load has ended
	}
	if aging {
		c.planAgeSave()
	}
	if unsaved && (c.wasFull || c.cfg.Consolidate) {
		c.ckpt.expedite(c.ckpt.generation + 1)
	}
	c.disk.reserveForMoves(c.retain.deferring || c.stats.Live > 0)
	c.removeFreeSet(out)
	hasSpace := c.now >= c.resumeAt && (!c.wasFull || !c.blocked && c.stats.Free == 0 && !c.removing)
	if c.source == nil && hasSpace {
		c.beginMove(c.chooseSource(out))
	}
}

// planAgeSave requests a checkpoint, or sets a timer for one.
func (c *consolidator) planAgeSave() {
	if at := c.retain.agesSavedAt + ageSaveInterval; c.now >= at {
		c.ckpt.markDirty()
	} else {
		c.dueAt = min(c.dueAt, at)
	}
}

func (c *consolidator) size(set *retained.Set) int64 { return int64(len(set.Chunks)) * c.cfg.ChunkSize }

// expiry returns when the files of a set must be gone.
func (c *consolidator) expiry(set *retained.Set) event.Time {
	if !set.HoldsRemoved() {
		return event.Never
	}
	return set.RemovedAt + c.cfg.Retain.MaxAge
}

// removeFreeSet starts removing one set that is not worth keeping for the journal.
func (c *consolidator) removeFreeSet(out *event.Buf) {
	keep := c.retain.deferring && c.stats.Unused+c.stats.Free <= c.allowance()
	i := slices.IndexFunc(c.retain.sets.List, func(set *retained.Set) bool {
		return set.IsFree(c.ckpt.generation) && set != c.source &&
			(!keep || set.Suspect || len(set.Chunks) == 0 || c.now >= c.expiry(set))
	})
	if i < 0 || c.removing {
		return
	}
	out.Hit("store/chunks-removed")
	set := c.retain.sets.List[i]
	c.retain.forget(set)
	var files []event.File
	for _, number := range set.Chunks {
		files = append(files, chunkFile(c.cfg.Machine, number))
	}
	for _, id := range set.Indexes() {
		files = append(files, chunkIndexFile(c.cfg.Machine, id))
	}
	c.removing = true
	c.removeFiles(files, out)
}

func (c *consolidator) removeFiles(files []event.File, out *event.Buf) {
	if len(files) == 0 {
		c.removing, c.retain.sets.Changed = false, true
		return
	}
	c.disk.remove(files[0], func(out *event.Buf) { c.removeFiles(files[1:], out) }, out)
}

// chooseSource returns the set to move next, or nil.
func (c *consolidator) chooseSource(out *event.Buf) (emptiest *retained.Set) {
	if set := c.partlyRemoved(); set != nil {
		return set
	}
	due, begin := c.retain.sets.NextExpiry(c.now, c.cfg.Retain.MaxAge, c.cfg.Retain.CopyRate)
	if c.now >= begin {
		out.Hit("store/move-by-age")
		return due
	}
	c.dueAt = min(c.dueAt, begin)
	for _, set := range c.retain.sets.List {
		switch {
		case set.Live == 0 || c.now < set.RetryAt:
		case c.cfg.Consolidate || c.cfg.Retain.MaxAge == 0:
			return set
		case emptiest == nil || set.Live/int64(len(set.Chunks)) < emptiest.Live/int64(len(emptiest.Chunks)):
			emptiest = set
		}
	}
	switch {
	case emptiest == nil:
	case c.wasFull:
		out.Hit("store/move-when-full")
	case c.stats.Unused > c.logBytes*moveAtPercent/100+c.cfg.Retain.Slack/2:
		out.Hit("store/move-by-space")
	default:
		return nil
	}
	return emptiest
}

func (c *consolidator) beginMove(set *retained.Set) {
	if set == nil {
		return
	}
	c.source = set
	if set.Level > 0 {
		return
	}
	for _, p := range c.parts.live {
		for _, f := range p.files {
			if _, found := firstRangeIn(f, set); found {
				c.targets = append(c.targets, moveTarget{p, f})
			}
		}
	}
}

func firstRangeIn(f *segmentFile, set *retained.Set) (r retained.Range, found bool) {
	i := slices.IndexFunc(f.Ranges(), func(r retained.Range) bool { return r.Set == set })
	if i < 0 {
		return r, false
	}
	return f.Ranges()[i], true
}

// move starts the next step of the move, if its segment file is available.
func (c *consolidator) move(out *event.Buf) {
	for c.source != nil && !c.moving {
		if c.source.Level > 0 {
			c.split(out)
			return
		}
		if len(c.targets) == 0 {
			c.endMove()
			return
		}
		t := c.targets[0]
		r, found := firstRangeIn(t.f, c.source)
		switch {
		case !found || t.p.deleted || t.p.file(t.f.base) != t.f:
			c.targets = c.targets[1:]
		case t.f.busy || t.f.Unresolved():
			return
		case !t.f.exists || t.f.Written() < min(r.To, t.f.Size()):
			c.targets = c.targets[1:] // the file is lost, or write-behind has not reached the range
		default:
			r.To = min(r.To, r.From+ceilBlock(c.cfg.MaxReadBytes))
			c.moveRange(t, r, out)
		}
	}
}

// endMove postpones the set if ranges are left: those that could not be moved, and those of segments that await
// removal.
func (c *consolidator) endMove() {
	if c.source.Live > 0 {
		c.source.RetryAt = c.now + c.cfg.CheckpointAge
	}
	c.source, c.targets, c.retain.sets.Changed = nil, nil, true
}

// moveRange copies r, the start of a range, to its segment file. If a batch does not verify, the range stays where it
// is: the error may be temporary, and otherwise a read or the scrubber reports the damage and has it repaired.
func (c *consolidator) moveRange(t moveTarget, r retained.Range, out *event.Buf) {
	f, resets := t.f, t.f.Resets()
	file, memory := c.path(t.p, event.FileSegment, f.base), c.cfg.Alloc(int(r.To-r.From))
	data := memory.Bytes[:r.To-r.From]
	c.moving = true
	t.p.markBusy(f)
	endOp := c.segments.beginOp(t.p, f)
	end := func(out *event.Buf) {
		c.moving = false
		out.Drop(memory)
		endOp(out)
	}
	written := func(out *event.Buf) {
		out.Hit("store/range-moved")
		c.stats.Moved += uint64(len(data))
		f.Extend(r.To)
		if f.Resets() == resets {
			f.Overwrite(r.From, r.To)
		}
		end(out)
	}
	abandon := func(out *event.Buf) { // A retry would keep the space that a checkpoint needs.
		out.Hit("store/move-no-space")
		c.disk.releaseReserve(out)
		c.source, c.targets, c.resumeAt, c.retain.sets.Changed = nil, nil, c.now+maxRetryBackoff, true
		end(out)
	}
	verify := true //nolint:staticcheck // a mutant must be an if statement of its own
	if mutant.Enabled(mutant.MoveUnverified) {
		verify = false
	}
	g := &gather{disk: c.disk, segment: file, dst: data, pos: r.From, verify: verify}
	g.done = func(err error, out *event.Buf) {
		switch {
		case err != nil:
			out.Hit("store/move-failed")
			c.disk.failIfPrevented(err, out)
			c.targets = c.targets[1:]
			end(out)
		case c.state != Ready || t.p.deleted || t.p.file(f.base) != f || f.Resets() != resets || f.Unresolved() ||
			f.Size() <= r.From:
			end(out)
		default:
			clear(data[min(f.Size(), r.To)-r.From:]) // truncated batches
			out.WriteFile(c.disk.attempt("write", file, r.To-r.From, abandon, written), file, r.From, data, false)
		}
	}
	g.run(retained.Ranges{r}, out)
}
