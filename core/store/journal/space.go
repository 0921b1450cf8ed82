package journal

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// EntryOverhead is the journal space in bytes that an entry uses besides its payload: its directory entry and the
// copy in the next frame.
const EntryOverhead = 2 * entrySize

// Available returns the largest payload, in bytes, that can be staged as one more entry without using the reserve
// (WAL6) or queueing a second frame (REPL15). If it is 0 or less, the caller must delay appends until a completion,
// checkpoint or new chunk frees space. To stage several entries after one call, add EntryOverhead for each.
func (j *Journal) Available() int64 { return j.AvailableAfter(0) }

// AvailableAfter is like Available, but assumes that the given number of control entries are staged first.
func (j *Journal) AvailableAfter(entries int) int64 {
	entries += len(j.open.entries)
	if !j.ready || j.failure != "" || len(j.closed) > 0 || entries >= j.cfg.maxEntries() {
		return 0
	}
	frame := min(j.ring.largestFrame(j.cfg.Reserve), int64(j.cfg.MaxFrame)) &^ (event.BlockSize - 1)
	ring := frame - int64(headerSize(entries+1, j.copied())) - int64(j.open.body)
	return min(ring, int64(j.cfg.MaxPayload()-j.open.body))
}

// deferring reports whether the next frame is kept in memory because it has only control entries and would use the
// reserve. Later entries join it. This saves the reserve for frames that ForceSubmit requests (WAL6).
func (j *Journal) deferring() bool {
	g := &j.open
	if len(j.closed) > 0 {
		g = &j.closed[0]
	}
	control := len(g.entries) > 0 && g.body == 0
	keep := j.cfg.Reserve
	if g.seq < j.expedited {
		keep = j.checkpointReserve()
	}
	return control && g.seq >= j.forced && int64(g.size()) > j.ring.largestFrame(keep)
}

// checkpointReserve returns the bytes of the reserve that only ForceSubmit may use.
func (j *Journal) checkpointReserve() int64 { return j.cfg.Reserve / 2 }

// CanExpedite reports whether Expedite has space for all that is staged, and the given number of control entries more.
func (j *Journal) CanExpedite(entries int) bool {
	keep := j.checkpointReserve()
	for i := range j.closed {
		keep += int64(j.closed[i].size())
	}
	size := alignUp(headerSize(len(j.open.entries)+entries, j.copied()) + j.open.body)
	return int64(size) <= j.ring.largestFrame(keep)
}

// Expedite lets the frames up to and including seq use the first half of the reserve. However often it is called, the
// other half remains for the checkpoint that frees the ring.
func (j *Journal) Expedite(seq uint64, now event.Time, out *event.Buf) {
	held := j.deferring()
	j.expedited = max(j.expedited, seq+1)
	switch {
	case j.deferring():
		out.Hit("journal/reserve-spared")
	case held:
		out.Hit("journal/reserve-spent")
		j.EndTurn(now, out)
	}
}

// ForceSubmit lets the frames up to and including seq use the whole reserve. The store calls it when a checkpoint or
// shutdown is waiting for them.
func (j *Journal) ForceSubmit(seq uint64, now event.Time, out *event.Buf) {
	held := j.deferring()
	j.forced = max(j.forced, seq+1)
	if held {
		out.Hit("journal/reserve-spent")
		j.EndTurn(now, out)
	}
}

// Stuck reports whether frame seq cannot be submitted because the ring is full and cannot grow.
func (j *Journal) Stuck(seq uint64) bool {
	if seq < j.submitted || len(j.closed) == 0 || j.preparing() || len(j.prepare.numbers) < j.cfg.MaxChunks {
		return false
	}
	return int64(j.closed[0].size()) > j.ring.largestFrame(0)
}

// NeedsRelease reports whether a full file system keeps the ring below Capacity, and a frame of the given size cannot
// be staged until Reuse releases some. Occupied does not show that.
func (j *Journal) NeedsRelease(frame int) bool {
	return (j.prepare.blocked() || j.Starved()) && len(j.ring.live) > 0 &&
		j.ring.largestFrame(j.cfg.Reserve) < int64(frame)
}

// Capacity returns the maximum size of the ring in bytes.
func (j *Journal) Capacity() int64 { return int64(j.cfg.MaxChunks) * j.cfg.ChunkSize }

// Allocated returns the present size of the ring in bytes, including a chunk that is being prepared.
func (j *Journal) Allocated() int64 { return int64(len(j.prepare.numbers)) * j.cfg.ChunkSize }

// Occupied returns the bytes held by frames from Oldest on, counting every chunk but the active one in full. When the
// ring has no space available, Occupied is within Reserve plus about one frame of Capacity.
func (j *Journal) Occupied() int64 { return j.ring.occupied() }

// Oldest returns the first frame that the ring retains. Earlier frames may be overwritten.
func (j *Journal) Oldest() uint64 { return j.reuse }

// Reuse allows frames below the given sequence number to be overwritten. A durable checkpoint must cover them (WAL6).
// The bound never decreases.
func (j *Journal) Reuse(below uint64) {
	if below > j.Durable() {
		invariant.Violated("J-4: releasing frames below %d, but the durable bound is %d", below, j.Durable())
	}
	if below > j.reuse {
		j.reuse = below
		j.applyLayout(j.ring.release(below))
	}
}

// prepareChunks advances chunk preparation, and starts a new chunk if free space is below headroom and the ring may
// still grow.
func (j *Journal) prepareChunks(now event.Time, out *event.Buf) {
	if !j.began || j.ended || j.failure != "" {
		return
	}
	if j.needsGrowth() {
		if j.ready {
			out.Hit("journal/grow")
		}
		j.prepare.grow()
	}
	if len(j.prepare.jobs) > 0 {
		j.prepare.startNext(&j.cfg, now, out)
	}
}

func (j *Journal) needsGrowth() bool {
	return len(j.prepare.numbers) < j.cfg.MaxChunks && len(j.prepare.jobs) == 0 && j.eraser.target == nil &&
		j.ring.space()+int64(len(j.unregistered))*j.cfg.ChunkSize < j.headroom()
}

// headroom returns the free bytes that the journal tries to keep prepared.
func (j *Journal) headroom() int64 {
	chunks := int64(1)
	if j.prepare.retaining {
		chunks = 3
	}
	return chunks*j.cfg.ChunkSize + int64(j.cfg.MaxFrame) + j.cfg.Reserve
}

// NeedsRegistration reports whether a prepared chunk will be needed soon but is not yet recorded in the superblock.
func (j *Journal) NeedsRegistration() bool {
	if len(j.unregistered) == 0 {
		return false
	}
	needed := j.headroom()
	if j.prepare.retaining {
		needed -= j.cfg.ChunkSize // so that one save registers several chunks
	}
	return j.ring.space() < needed
}

// preparing reports whether a chunk is being prepared or erased, or awaits registration.
func (j *Journal) preparing() bool {
	return len(j.prepare.jobs)+len(j.unregistered) > 0 || j.eraser.target != nil
}

// Starved reports whether chunk preparation is waiting for file system space.
func (j *Journal) Starved() bool { return j.failure == "" && j.prepare.retryAt != 0 }

// PauseGrowth stops or resumes the allocation of new chunks. The store pauses it on a full file system, to leave the
// remaining space for the work that will free more.
func (j *Journal) PauseGrowth(paused bool) { j.prepare.paused = paused }

// onPrepared handles the completion of a chunk preparation step.
func (j *Journal) onPrepared(ev *event.Event, out *event.Buf) {
	number, ready, reason := j.prepare.onIO(ev, out)
	if reason != "" {
		j.fail(reason)
		out.Hit("journal/prepare-failed")
		return
	}
	if ready {
		j.unregistered = append(j.unregistered, freeChunk{number: number})
		j.chunks = max(j.chunks, j.prepare.first, number+1)
		j.ready = j.ready || len(j.unregistered)+len(j.ring.free) >= 2
		if mutant.Enabled(mutant.ChunkUnregistered) {
			j.RegisterChunks(number + 1)
		}
	}
	j.prepareChunks(ev.Now, out)
}
