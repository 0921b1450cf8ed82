package journal

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// A released frame stays in its chunk until a new one overwrites it, which on a quiet store may be never. Expire
// therefore marks all present bytes of the ring, and the journal writes zeros over those that no frame replaces. It
// takes one free chunk at a time out of the ring for that (docs/internals/design/storage.md#deletion-and-erasure).

// eraseWriteBytes is the size of one write of zeros. It is small, because frames share the disk with it.
const eraseWriteBytes = 256 << 10

// chunkContent describes the bytes of a chunk in the ring that may not be zero.
type chunkContent struct {
	number  int64
	end     int64  // the bytes from here on are zero
	written int64  // the blocks from here on are only reserved (fill.go)
	fresh   int64  // the end of the frames written since the last Expire
	next    uint64 // one past the newest frame in the chunk; 0 if it has none of this incarnation
	expired Span   // written before the last Expire
}

func (c *chunkContent) hasExpired() bool { return c.expired.From < c.expired.To }

// eraser holds the state of Expire.
type eraser struct {
	contents []*chunkContent // at most one for each chunk in the ring
	target   *chunkContent   // is out of the ring while a write of zeros is in flight; otherwise nil
	io       event.IOID
	size     int64 // of that write
	zeros    *event.Buffer
}

// contentOf returns the entry of a chunk, which it adds if necessary.
func (e *eraser) contentOf(number int64) *chunkContent {
	i := slices.IndexFunc(e.contents, func(c *chunkContent) bool { return c.number == number })
	if i < 0 {
		i = len(e.contents)
		e.contents = append(e.contents, &chunkContent{number: number})
	}
	return e.contents[i]
}

// adopt records that any block of a chunk may have been written before it joined the ring.
func (e *eraser) adopt(number, size int64) {
	c := e.contentOf(number)
	c.end = size
	c.written = size
}

// noteFrame records that frame seq is written to the bytes at of a chunk.
func (e *eraser) noteFrame(number int64, seq uint64, at Span) {
	c := e.contentOf(number)
	if c == e.target {
		invariant.Violated("J-12: frame %d goes to chunk %d, which is being erased", seq, number)
	}
	c.end = max(c.end, at.To)
	c.fresh = max(c.fresh, at.To)
	c.next = seq + 1
	if at.From <= c.expired.From {
		c.expired.From = max(c.expired.From, at.To)
	}
}

// Expire marks the frames submitted so far, and whatever else the ring's chunks hold, for erasure. The caller must then
// call Erase until HasExpired returns false, and must not call Expire again before that.
func (j *Journal) Expire() {
	for _, c := range j.eraser.contents {
		c.expired = Span{To: c.end}
		c.fresh = 0
	}
}

// HasExpired reports whether some bytes that Expire has marked are still in the ring.
func (j *Journal) HasExpired() bool {
	return slices.ContainsFunc(j.eraser.contents, (*chunkContent).hasExpired)
}

// Erase takes the next step towards erasing the expired bytes. It reports whether that needs a checkpoint.
func (j *Journal) Erase(now event.Time, out *event.Buf) (needsCheckpoint bool) {
	j.eraseNextChunk(out)
	if j.eraser.target != nil {
		return false
	}
	isExpired := func(c liveChunk) bool { return j.eraser.contentOf(c.number).hasExpired() }
	if n := len(j.ring.live); n > 0 && isExpired(j.ring.live[n-1]) {
		if len(j.closed) > 0 || !j.canSpare(j.ring.rest()) {
			return true
		}
		// No checkpoint could release a chunk that keeps getting frames.
		j.ring.live[n-1].used = j.ring.size
	}
	needsSeal := func(c *chunkContent) bool { return c.hasExpired() && j.hasNewestFrames(c) }
	if j.Idle() && j.Available() > 0 && slices.ContainsFunc(j.eraser.contents, needsSeal) {
		j.Stage(Entry{Kind: EntrySeal})
		j.EndTurn(now, out)
	}
	return slices.ContainsFunc(j.ring.live, isExpired)
}

// hasNewestFrames reports whether c holds one of the two newest durable frames, or a later one. Recovery needs those to
// tell the journal from an older copy (checkStaleJournal).
func (j *Journal) hasNewestFrames(c *chunkContent) bool {
	if mutant.Enabled(mutant.NewestFramesErased) {
		return false
	}
	return c.next > 0 && c.next+2 > j.durable
}

// canSpare reports whether the ring has space for any frame without that many of its free bytes.
func (j *Journal) canSpare(bytes int64) bool {
	return j.ring.space()-bytes >= j.cfg.Reserve+int64(j.cfg.MaxFrame)
}

// awaitsChunk reports whether staged entries have no active chunk. The one that is being erased may be the only one
// that they can take (ring.newest).
func (j *Journal) awaitsChunk() bool { return len(j.ring.live) == 0 && j.staged() }

// eraseNextChunk starts on a free chunk that has expired bytes, if the ring can do without it.
func (j *Journal) eraseNextChunk(out *event.Buf) {
	e := &j.eraser
	if e.target != nil || j.ended || j.failure != "" || !j.canSpare(j.ring.size) || j.awaitsChunk() {
		return
	}
	for i, free := range j.ring.free {
		if c := e.contentOf(free.number); c.hasExpired() && !j.hasNewestFrames(c) {
			j.ring.free = slices.Delete(j.ring.free, i, i+1)
			e.target = c
			j.writeZeros(out)
			return
		}
	}
}

func (j *Journal) writeZeros(out *event.Buf) {
	e, c := &j.eraser, j.eraser.target
	if c.next > j.reuse {
		invariant.Violated("J-12: erasing chunk %d with frame %d, but the frames from %d on are needed", c.number,
			c.next-1, j.reuse)
	}
	e.io = j.cfg.NextIO()
	e.size = min(c.expired.To-c.expired.From, eraseWriteBytes, int64(j.cfg.MaxFrame))
	e.zeros = j.cfg.Alloc(int(e.size))
	clear(e.zeros.Bytes[:e.size])
	out.WriteFile(e.io, chunkFile(j.cfg.Store, c.number), c.expired.From, e.zeros.Bytes[:e.size], true)
}

// onZerosWritten continues with the same chunk, or returns it to the ring if it is done or needed.
func (j *Journal) onZerosWritten(ev *event.Event, out *event.Buf) {
	e, c := &j.eraser, j.eraser.target
	out.Drop(e.zeros)
	written := ev.Status == event.StatusOK && ev.N == e.size
	switch {
	case written:
		c.expired.From += e.size
	case ev.Status != event.StatusNoSpace: // On a full disk, a later Erase tries again.
		j.fail(fmt.Sprintf("write of zeros to journal chunk %d at %d: %v, %d of %d bytes", c.number, c.expired.From,
			ev.Status, ev.N, e.size))
	}
	if written && c.hasExpired() && !j.ended && j.failure == "" && j.canSpare(0) && !j.awaitsChunk() {
		j.writeZeros(out)
		return
	}
	e.target = nil
	j.ring.free = slices.Insert(j.ring.free, 0, freeChunk{number: c.number, lapped: true})
	if !c.hasExpired() {
		out.Hit("journal/chunk-erased")
		c.end = c.fresh
		j.eraseNextChunk(out)
	}
}
