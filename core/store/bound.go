package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
)

// What the hard state knows of the journal (WAL7, WAL8). A ring that is wiped, or put back from an older copy, shows no frame too
// many and none out of order: it looks like a torn tail that was never acknowledged. Only a bound kept apart from it tells
// the two from each other:
//
//	frames    [proof][proof][ 12 ][ 13 ][ 14 ][ 15 ]
//	           \__________/              \__ the bound that the hard state learns some time after they are durable
//	            durable, and the hard state says so, before the store is Ready
//
// So a journal without a frame of the current incarnation is always known to be lost, and one that is older than the last
// saved bound as well.
const initialFrames = 2

// bound is what the hard state may say: it leaves out the newest durable frame, whose directory has no copy in another one
// yet. So one frame may rot, whichever it is, and must not look like a ring that lacks frames.
func (hs *hardStateWriter) durableBound() uint64 {
	return max(hs.wanted.Super.Durable, hs.journal.Durable()-1)
}

// prove begins the incarnation: the proofs are written, then the hard state learns of them; the first time, it learns that
// from now on a missing journal is a lost one, too.
func (r *recovery) writeInitialFrames(out *event.Buf) {
	if durable := r.journal.Durable(); durable < r.hard.durable.Super.First+initialFrames {
		if r.journal.Open() == durable {
			r.journal.Stage(journal.Entry{Kind: journal.EntrySeal})
			r.journal.EndTurn(r.now, out)
		}
		return
	}
	r.step = recoveryFinishing
	r.waiting++
	bound := r.hard.durableBound()
	r.hard.save(func(h *Hard) { h.HasJournal, h.Super.Durable = true, bound }, func(*event.Buf) { r.waiting-- }, out)
}

// countChunks has the hard state know of each chunk of the ring before a frame goes there that somebody is told of: only so it is missed
// where its file is cut before that frame, or gone. The first ones are counted with the proofs, others by whatever is saved before they
// are needed.
func (hs *hardStateWriter) maybeSaveChunkCount(out *event.Buf) {
	if chunks := hs.journal.Chunks(); hs.journal.WantsCount() && chunks > hs.wanted.Super.Chunks {
		out.Hit("store/chunk-counted")
		hs.save(func(h *Hard) { h.Super.Chunks = chunks }, nil, out)
	}
}

// boundAge is how long the hard state may lag behind what the journal has made durable.
func (hs *hardStateWriter) maxBoundLag() event.Time { return hs.cfg.CheckpointAge / 8 }

// learnBound has the hard state learn how far the journal is durable, boundAge after that has moved.
func (hs *hardStateWriter) maybeSaveBound(out *event.Buf) {
	switch bound := hs.durableBound(); {
	case bound == hs.wanted.Super.Durable:
		hs.boundAt = event.Never
	case hs.boundAt == event.Never:
		hs.boundAt = hs.now + hs.maxBoundLag()
	case hs.now >= hs.boundAt:
		hs.boundAt = event.Never
		out.Hit("store/bound-learned")
		hs.save(func(h *Hard) { h.Super.Durable = bound }, nil, out)
	}
}
