package journal

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// The store may keep full chunks, and read batches from them instead of copying those to segments. It gives chunks back
// when it no longer needs them. Either change takes effect with the checkpoint that records it:
//
//	          Retain, checkpoint                  Recycle, checkpoint
//	the ring --------------------> the store --------------------------> the ring
//
// A chunk keeps its file name throughout, so the ring's numbers have gaps.

// Layout tells which chunk files form the ring. In the zero Layout, all do.
type Layout struct {
	Members []int64 // the ring's chunks below Next, ascending
	Next    int64   // every chunk from this number on is in the ring, and their numbers have no gap
}

// Contains reports whether the chunk with the given number belongs to the ring.
func (l Layout) Contains(number int64) bool {
	_, found := slices.BinarySearch(l.Members, number)
	return found || number >= l.Next
}

// SetLayout sets the layout that the store's checkpoint recorded. Call it before Recover.
func (j *Journal) SetLayout(l Layout) { j.layout, j.prepare.first = l, l.Next }

// Layout returns the layout that a checkpoint which begins now must record.
func (j *Journal) Layout() Layout {
	if !j.began || j.prepare.first == 0 {
		return j.layout
	}
	l := Layout{Members: slices.Clone(j.recycled), Next: j.Chunks()}
	for _, number := range j.prepare.numbers {
		retained := slices.ContainsFunc(j.ring.live, func(c liveChunk) bool { return c.retained && c.number == number })
		if number < l.Next && !retained {
			l.Members = append(l.Members, number)
		}
	}
	if mutant.Enabled(mutant.RecycledChunkUnlisted) {
		l.Members = l.Members[len(j.recycled):]
	}
	slices.Sort(l.Members)
	return l
}

// Extent is a run of full chunks that the store may retain.
type Extent struct {
	chunks []liveChunk
}

// Len returns the number of chunks.
func (x Extent) Len() int { return len(x.chunks) }

// Prefix returns the first n chunks of x.
func (x Extent) Prefix(n int) Extent { return Extent{x.chunks[:n]} }

// Frames returns the sequence numbers [first, end) of the frames in x, which must not be empty.
func (x Extent) Frames() (first, end uint64) {
	return x.chunks[0].last + 1 - uint64(len(x.chunks[0].bodies)), x.chunks[len(x.chunks)-1].last + 1
}

// Leftovers returns the bytes after the last frame of each chunk in x that may still hold frames of an earlier use.
func (j *Journal) Leftovers(x Extent) (list []Hole) {
	for _, c := range x.chunks {
		if end := j.eraser.contentOf(c.number).end; c.end < end {
			list = append(list, Hole{c.number, Span{c.end, end}})
		}
	}
	return list
}

// Locate returns the chunk of frame seq and the byte offset of the frame's body. ok is false if x lacks the frame.
func (x Extent) Locate(seq uint64) (chunk, offset int64, ok bool) {
	i := sort.Search(len(x.chunks), func(i int) bool { return x.chunks[i].last >= seq })
	if i == len(x.chunks) {
		return 0, 0, false
	}
	c := &x.chunks[i]
	if c.last-seq >= uint64(len(c.bodies)) {
		return 0, 0, false
	}
	return c.number, int64(c.bodies[len(c.bodies)-1-int(c.last-seq)]), true
}

// Retainable returns the full chunks whose frames are all below the given one, and that are not retained yet. It is
// valid until the next call that changes the journal. Two later frames must be durable, because recovery must find
// them in the ring to tell it from an older copy (checkStaleJournal).
func (j *Journal) Retainable(below uint64) Extent {
	live := j.ring.live
	for len(live) > 0 && live[0].retained {
		live = live[1:]
	}
	n := 0
	for n < len(live)-1 && live[n].last < below && live[n].last+2 < j.durable {
		n++
	}
	return Extent{live[:n]}
}

// CanRetain reports whether the ring works without x even if it cannot grow.
func (j *Journal) CanRetain(x Extent) bool {
	left := int64(len(j.ring.live) + len(j.ring.free) - j.ring.retained() - x.Len())
	numbered := j.Chunks()+2*int64(j.cfg.MaxChunks) < maxChunkNumber
	return numbered && j.cfg.Reserve+int64(j.cfg.MaxFrame) <= (left-1)*j.cfg.ChunkSize
}

// Retain makes the chunks of x leave the ring at the next Reuse, and returns their numbers.
func (j *Journal) Retain(x Extent) (numbers []int64) {
	if !j.CanRetain(x) {
		invariant.Violated("J-11: retaining %d chunks would leave too few of the ring's %d", x.Len(),
			len(j.prepare.numbers))
	}
	for i := range x.chunks {
		x.chunks[i].retained = true
		numbers = append(numbers, x.chunks[i].number)
	}
	j.prepare.first = j.Chunks()
	return numbers
}

// Recyclable returns how many chunks Recycle accepts now: as many as are about to leave the ring.
func (j *Journal) Recyclable() int {
	excess := max(len(j.prepare.numbers)-j.cfg.MaxChunks, 0)
	return max(j.ring.retained()-len(j.recycled)-excess, 0)
}

// Recycle makes a chunk that the store had retained join the ring at the next Reuse. Its file must be intact.
func (j *Journal) Recycle(number int64) {
	if slices.Contains(j.prepare.numbers, number) || j.Recyclable() == 0 {
		invariant.Violated("J-11: chunk %d cannot join the ring of chunks %v", number, j.prepare.numbers)
	}
	j.recycled = append(j.recycled, number)
}

// IsRecycling reports whether a chunk joins the ring at the next Reuse.
func (j *Journal) IsRecycling() bool { return len(j.recycled) > 0 }

// applyLayout follows a durable checkpoint, which has recorded that the given chunks left and the recycled ones joined.
func (j *Journal) applyLayout(left []int64) {
	p := &j.prepare
	if len(left)+len(j.recycled) == 0 {
		return
	}
	p.numbers = slices.DeleteFunc(p.numbers, func(number int64) bool { return slices.Contains(left, number) })
	j.eraser.contents = slices.DeleteFunc(j.eraser.contents, func(c *chunkContent) bool {
		return slices.Contains(left, c.number)
	})
	for _, number := range j.recycled {
		j.eraser.adopt(number, j.cfg.ChunkSize)
		p.numbers = append(p.numbers, number)
		j.ring.free = append(j.ring.free, freeChunk{number: number, lapped: true})
	}
	slices.Sort(p.numbers)
	j.recycled = nil
}

// ExpectRetainedChunks tells the journal whether full chunks are likely to leave the ring. It then prepares more chunks
// ahead, and does not fill them with zeros, which would cost as much as the copy that retaining them saves.
func (j *Journal) ExpectRetainedChunks(expected bool) { j.prepare.retaining = expected }

// SubmittedBytes returns the total size of the frames submitted so far.
func (j *Journal) SubmittedBytes() int64 { return j.submittedBytes }

// StagedBody returns the payload bytes in the open group. The payload staged last ends there.
func (j *Journal) StagedBody() int { return j.open.body }
