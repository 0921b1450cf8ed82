package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// A store merges old sets, so that its memory and its checkpoints stay small however much it retains. It splits one
// again before it moves any of it, so a move needs no more space than the chunks of one checkpoint
// (docs/internals/design/storage.md#retained-chunks).

// allRanges yields the ranges of every segment, including those whose files are yet to be removed.
func (ps *partitionSet) allRanges(yield func(*retained.Ranges) bool) {
	parts := slices.Clone(ps.live)
	for _, g := range ps.deleted {
		parts = append(parts, g.p)
	}
	for _, p := range parts {
		for _, files := range [...][]*segmentFile{p.files, p.obsolete} {
			for _, f := range files {
				if !f.Regroup(yield) {
					return
				}
			}
		}
	}
}

// mergeSets merges some sets, if there are enough, for the checkpoint that follows the given durable one.
func (rt *retainer) mergeSets(generation uint64, out *event.Buf) {
	limits := &rt.cfg.Retain
	members := rt.sets.ChooseMerge(limits.FanIn, rt.ranges >= limits.MaxRanges/2, func(set *retained.Set) bool {
		recorded := set.SavedBy > 0 && set.SavedBy <= generation || set.SavedBy == 0 && !set.Unsaved
		return recorded && rt.now >= set.MergeAfter && set != rt.mover.source
	})
	if members != nil {
		out.Hit("store/sets-merged")
		rt.writeIndex(rt.sets.Merge(members, rt.parts.allRanges), out)
	}
}

// partlyRemoved returns a merged set that has removed records in only some of its members, or nil. Splitting it spares
// the others a move.
func (c *consolidator) partlyRemoved() *retained.Set {
	for _, set := range c.retain.sets.List {
		if set.Level > 0 && set.Live > 0 && set.HoldsRemoved() && set.Removed != set.Frames && c.now >= set.RetryAt {
			return set
		}
	}
	return nil
}

// split reads the index of c.source, which is a merged set, and replaces the set with its members.
func (c *consolidator) split(out *event.Buf) {
	set := c.source
	c.moving = true
	set.Readers++
	c.readIndex(set, 0, nil, func(index []byte, out *event.Buf) {
		c.moving = false
		set.EndRead(false)
		if set.Live > 0 && c.state == Ready {
			err := c.retain.sets.Split(set, index, c.parts.allRanges, c.now+c.cfg.Retain.MaxAge)
			if err == nil {
				out.Hit("store/set-split")
			}
		}
		c.endMove()
	}, out)
}

// readIndex appends the copies of a set's index from the given one on to index, and passes the result to then. A copy
// that cannot be read is left as zeros.
func (c *consolidator) readIndex(
	set *retained.Set, copies int64, index []byte, then func([]byte, *event.Buf), out *event.Buf,
) {
	switch {
	case set.Index != nil:
		then(set.Index, out)
		return
	case copies == 2:
		then(index, out)
		return
	}
	from, memory := copies*set.IndexSize, c.cfg.Alloc(int(set.IndexSize))
	file := chunkIndexFile(c.cfg.Machine, set.ID)
	c.disk.readAttempt(memory.Bytes, file, from, from+set.IndexSize, 1, func(data []byte, err error, out *event.Buf) {
		c.disk.failIfPrevented(err, out)
		index = append(index, make([]byte, set.IndexSize)...)
		copy(index[from:], data)
		out.Drop(memory)
		c.readIndex(set, copies+1, index, then, out)
	}, out)
}
