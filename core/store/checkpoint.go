package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// checkpointPhase is how far the checkpoint under way has come. Each step waits for the one before it:
//
//	writing   the image is taken (imaging.go), and every byte that it speaks of is being written to its segment, partial
//	          blocks included
//	syncing   SyncFs makes these bytes, and the files and cuts of before, durable
//	saving    the image goes to the older copy, and is synced; sidecar and hard state learn its generation
//	          then the journal may reuse what the image covers (S-5)
type checkpointPhase uint8

const (
	checkpointIdle checkpointPhase = iota
	checkpointWriting
	checkpointSyncing
	checkpointSaving
)

// checkpoint is the one under way. Its image speaks of the moment when it begins, so a load that never pauses cannot delay its end:
// only the bytes of then are waited for.
type checkpoint struct {
	phase      checkpointPhase
	copy       int    // the copy that the next image goes to: never the one that is relied on
	generation uint64 // of the last durable one
	seq        uint64 // the image covers every frame below it, and of it what count says
	last       uint64 // the last frame that the image has anything of
	imaging    imaging
	image      []byte // in its envelope, once it is whole
	refers     int64  // bytes that direct entries in the image refer to
	waits      int    // files with bytes that are not written
	counted    []*segfile
	again      bool // a truncation or deletion spoilt the image: begin anew
	final      bool // of a store that stops
	ended      bool // and it is durable
	begun      bool // one was begun, and nobody was told yet
}

// maybeCheckpoint begins a checkpoint when the journal is full enough, or its oldest news old enough.
func (s *Store) maybeCheckpoint(out *event.Buf) {
	if s.ckpt.final || s.ckpt.phase != checkpointIdle || s.dirtySince == event.Never && !s.ckpt.again {
		return
	}
	used, all := s.journal.Occupied()+s.direct.refers, s.journal.Capacity()
	full := used*100 >= all*int64(s.cfg.CheckpointAt) || all-used <= s.cfg.Reserve+2*int64(s.cfg.MaxFrame)
	if !full && s.state == Stopping {
		return // the last one covers it all
	}
	old := s.ckpt.again || s.now >= s.dirtySince+s.cfg.CheckpointAge
	if mutant.Enabled(mutant.VariantCheckpointOften) {
		old = true
	}
	if !full && !old || s.unsettled() {
		return
	}
	if full {
		out.Hit("store/checkpoint-by-occupancy")
	} else {
		out.Hit("store/checkpoint-by-age")
	}
	s.beginCheckpoint(out)
	s.ckpt.begun = s.ckpt.phase != checkpointIdle
}

// TakeCheckpointBegun reports whether the store has begun a checkpoint by its own decision since the last call. It will have
// the file system flushed, which costs about as much for many stores as for one.
func (s *Store) TakeCheckpointBegun() bool {
	begun := s.ckpt.begun
	s.ckpt.begun = false
	return begun
}

// Join begins a checkpoint along with that of another store, if it is at least half due.
func (s *Store) Join(now event.Time, out *event.Buf) {
	s.now = now
	if s.state != Ready || s.ckpt.phase != checkpointIdle || s.dirtySince == event.Never {
		return
	}
	used, all := s.journal.Occupied(), s.journal.Capacity()
	if s.now < s.dirtySince+s.cfg.CheckpointAge/2 && used*200 < all*int64(s.cfg.CheckpointAt) {
		return
	}
	out.Hit("store/checkpoint-joined")
	s.beginCheckpoint(out)
	s.advance(out)
}

// unsettled reports whether the state is on its way between two truths, so that no image of it can be taken.
func (s *Store) unsettled() bool {
	for _, p := range s.parts {
		if p.stale || p.unresolved() || s.replaces(p.tp) {
			return true
		}
	}
	return false
}

// beginCheckpoint begins the image. The last frame with an entry may still be open: then it is covered by count, and
// those below it whole.
func (s *Store) beginCheckpoint(out *event.Buf) {
	if s.unsettled() {
		return
	}
	s.closeRuns(out)
	c := &s.ckpt
	c.phase, c.again, c.seq, c.last = checkpointWriting, false, s.lastSeq, s.lastSeq
	if s.state == Opening {
		c.seq++
	} else if durable := s.journal.Durable(); c.seq < durable {
		c.seq = durable // what lies between are the journal's own seals
	}
	c.refers = s.direct.refers
	s.dirtySince = event.Never
	s.beginImage()
}

// aim has everything of p written, and remembers that the journal may lose the prefix of its partial block.
func (s *Store) aim(p *Partition) {
	p.hwSaid = p.hw
	for _, f := range p.busy {
		f.target = max(f.target, f.size)
		if s.ckpt.final && !f.exact && f.length != f.goal() {
			f.exact = true
		}
		s.aimIndex(p, f)
		if f.reached() {
			continue
		}
		f.counted = true
		s.ckpt.waits++
		s.ckpt.counted = append(s.ckpt.counted, f)
		s.enqueue(p)
	}
	p.needPrefix = p.active().size%event.BlockSize != 0
}

// countDone is told of every operation of a segment's file that ended well.
func (s *Store) countDone(p *Partition, f *segfile) {
	if f.counted && f.reached() {
		f.counted = false
		s.ckpt.waits--
	}
}

// spoil gives up a checkpoint whose image speaks of bytes of p that will never be written. One that does not wait for p
// any more goes on: whatever happens to p now is in a frame behind the image.
func (s *Store) spoil(p *Partition, out *event.Buf) {
	c := &s.ckpt
	if c.phase != checkpointWriting || !slices.ContainsFunc(p.files, func(f *segfile) bool { return f.counted }) {
		return
	}
	out.Hit("store/checkpoint-spoilt")
	for _, f := range c.counted {
		f.counted = false
	}
	c.phase, c.waits, c.counted, c.again = checkpointIdle, 0, nil, true
	c.imaging, c.image = imaging{}, nil
}

// advanceCheckpoint goes on from writing to syncing once the image is whole, all its bytes are written and all its frames durable:
// it must not say more than the journal does.
func (s *Store) advanceCheckpoint(out *event.Buf) {
	c := &s.ckpt
	if c.phase != checkpointWriting || c.imaging.open || c.waits > 0 {
		return
	}
	if s.state != Opening && c.last >= s.journal.Durable() {
		s.journal.Demand(c.last, s.now, out)
		if s.journal.Stuck(c.last) {
			invariant.Violated("S-12: the checkpoint that would free the ring waits for frame %d, which has no place in it",
				c.last)
		}
		return
	}
	c.phase, c.counted = checkpointSyncing, nil
	if mutant.Enabled(mutant.CountVolatile) {
		if s.state == Opening {
			s.saveImage(out)
			return
		}
	}
	if mutant.Enabled(mutant.CheckpointUnsynced) {
		if s.state != Opening {
			s.saveImage(out)
			return
		}
	}
	s.syncFs(s.saveImage, out)
}

// saveImage makes the image the newest one.
func (s *Store) saveImage(out *event.Buf) {
	c := &s.ckpt
	c.phase = checkpointSaving
	if mutant.Enabled(mutant.ReuseEarly) {
		if s.state != Opening {
			s.reuse(out)
		}
	}
	image, change := c.image, s.checkpointed
	if c.image = nil; s.state == Opening {
		change = s.freshIncarnation
	}
	s.publish(image, change, s.endCheckpoint, out)
}

// checkpointed is the change of the hard state that comes with a checkpoint.
func (s *Store) checkpointed(h *Hard) {
	h.Super.Durable = s.bound()
	h.Clean = s.ckpt.final
}

// publish writes an image over the older copy, into both halves of it (halves.go): first the copy, then one slot of the
// sidecar, then the hard state, then the sidecar's other slot, each durable before the next. A crash in between leaves them one
// generation apart in exactly this order, which judge knows.
func (s *Store) publish(image []byte, change func(*Hard), then func(*event.Buf), out *event.Buf) {
	c := &s.ckpt
	generation := c.generation + 1
	file := event.File{Kind: event.FileCheckpoint, Store: s.cfg.Machine, Base: int64(c.copy)}
	told := func(out *event.Buf) {
		c.generation, c.copy = generation, 1-c.copy
		then(out)
	}
	tell := func(out *event.Buf) {
		s.announceSidecar(generation, func(out *event.Buf) {
			s.saveHard(func(h *Hard) {
				h.Generation = generation
				change(h)
			}, func(out *event.Buf) { s.settleSidecar(told, out) }, out)
		}, out)
	}
	s.writeHalves(file, image, func(out *event.Buf) {
		if mutant.Enabled(mutant.ImageUnsynced) {
			tell(out)
			return
		}
		s.syncFile(file, tell, out)
	}, out)
}

// endCheckpoint lets go of what the checkpoint covers.
func (s *Store) endCheckpoint(out *event.Buf) {
	c := &s.ckpt
	c.phase = checkpointIdle
	switch {
	case s.state == Opening:
		s.beginIncarnation(out)
	case c.final:
		c.ended = true
	default:
		s.reuse(out)
	}
}

// reuse frees the frames that the checkpoint covers (WAL6).
func (s *Store) reuse(out *event.Buf) {
	durable := s.ckpt.phase == checkpointIdle
	if mutant.Enabled(mutant.ReuseEarly) {
		durable = true
	}
	if !durable {
		invariant.Violated("S-5: frames below %d are freed by a checkpoint that is not durable", s.ckpt.seq)
	}
	s.reused = s.ckpt.seq
	s.direct.refers, s.ckpt.refers = s.direct.refers-s.ckpt.refers, 0
	s.journal.Reuse(s.ckpt.seq)
	s.forgetGraves(s.ckpt.seq)
}
