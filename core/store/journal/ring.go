package journal

import (
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// ring tracks which chunks are free, which hold needed frames, and where the next frame goes.
//
//	free                                           live (oldest first)
//	[ 5 ][ 0 ][ 1 ]   ------- nextFree ------>     [ 2 ][ 3 ][ 4 | next frame ... rest ]
//	       ^                                          |
//	       +------ all frames below the reuse bound --+
type ring struct {
	size int64 // bytes per chunk
	free []freeChunk
	live []liveChunk // the last is the active chunk
	// newest is the chunk of the last durable frame, or -1. Even if it is free, no frame may begin it again: a torn
	// write could leave none of the frames that tell the journal from an older copy (checkStaleJournal).
	newest int64
}

// freeChunk is a prepared chunk that may be overwritten.
type freeChunk struct {
	number int64
	lapped bool // already used in this incarnation
}

// liveChunk is a chunk that holds needed frames.
type liveChunk struct {
	number   int64
	used     int64   // bytes that no further frame may take
	end      int64   // of the last frame
	last     uint64  // highest sequence number in it
	bodies   []int32 // byte offset of each frame's body
	retained bool    // leaves the ring when it is released
}

// rest returns the free bytes in the active chunk.
func (r *ring) rest() int64 {
	if len(r.live) == 0 {
		return 0
	}
	return r.size - r.live[len(r.live)-1].used
}

// space returns the free bytes in all usable chunks.
func (r *ring) space() int64 { return r.rest() + int64(len(r.free))*r.size }

// occupied returns the bytes in use. Live chunks other than the active one count in full.
func (r *ring) occupied() int64 { return int64(len(r.live))*r.size - r.rest() }

// largestFrame returns the size of the largest frame that fits and leaves reserve bytes free, if need be after a write
// in flight (nextFree). Any smaller frame also fits.
func (r *ring) largestFrame(reserve int64) int64 {
	here := min(r.rest(), r.space()-reserve)
	next := min(int64(len(r.free)), 1) * min(r.size, int64(len(r.free))*r.size-reserve)
	return max(here, next)
}

// place allocates space for frame seq, in the active chunk if it fits and otherwise at the start of a free chunk. ok
// is false if there is no such chunk. lap is true if the frame starts a chunk already used in this incarnation.
func (r *ring) place(seq uint64, size int64) (number, offset int64, lap, ok bool) {
	if r.rest() < size {
		i := r.nextFree()
		if i < 0 {
			return 0, 0, false, false
		}
		lap = r.free[i].lapped
		r.live = append(r.live, liveChunk{number: r.free[i].number})
		r.free = slices.Delete(r.free, i, i+1)
	}
	c := &r.live[len(r.live)-1]
	if c.used+size > r.size || (c.used > 0 && seq <= c.last) {
		invariant.Violated("J-2: frame %d of %d bytes cannot follow frame %d at offset %d of chunk %d",
			seq, size, c.last, c.used, c.number)
	}
	offset = c.used
	c.used, c.end, c.last = offset+size, offset+size, seq
	return c.number, offset, lap, true
}

// nextFree returns the index of the free chunk that follows the active one, or -1.
func (r *ring) nextFree() int {
	if mutant.Enabled(mutant.NewestFramesOverwritten) {
		return min(len(r.free), 1) - 1
	}
	return slices.IndexFunc(r.free, func(c freeChunk) bool { return c.number != r.newest })
}

// noteBody records the byte offset at which the body of the frame placed last begins.
func (r *ring) noteBody(offset int64) {
	c := &r.live[len(r.live)-1]
	c.bodies = append(c.bodies, int32(offset))
}

// retained returns the number of chunks that are about to leave the ring.
func (r *ring) retained() (n int) {
	for i := range r.live {
		if r.live[i].retained {
			n++
		}
	}
	return n
}

// release frees the chunks whose frames are all below the given sequence number. It returns those that were retained
// instead.
func (r *ring) release(below uint64) (left []int64) {
	if mutant.Enabled(mutant.ReuseNeededFrame) {
		below++
	}
	n := 0
	for n < len(r.live) && r.live[n].last < below {
		if r.live[n].retained {
			left = append(left, r.live[n].number)
		} else {
			r.free = append(r.free, freeChunk{number: r.live[n].number, lapped: true})
		}
		n++
	}
	r.live = append(r.live[:0], r.live[n:]...)
	return left
}
