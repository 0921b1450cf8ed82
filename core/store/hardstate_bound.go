package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// initialFrames is the number of empty frames that start each journal incarnation.
//
// A journal that was wiped or restored from an old copy is self-consistent: it looks as if it ended in a torn tail
// that was never acknowledged. To detect this, the hard state records a lower bound on the durable frames (WAL7,
// WAL8):
//
//	frames    [empty][empty][ 12 ][ 13 ][ 14 ][ 15 ]
//	           \__________/              \__ the bound, saved some time after the frames become durable
//	            durable, and recorded in the hard state, before the store is Ready
//
// Recovery therefore reports data loss if the journal has no frame of the current incarnation, or ends below the
// saved bound.
const initialFrames = 2

// durableBound returns the bound to save. It excludes the newest durable frame, whose entry list is not yet
// duplicated in a later frame. This way the corruption of a single frame is never mistaken for a stale journal.
func (hs *hardStateWriter) durableBound() uint64 {
	return max(hs.wanted.Super.Durable, hs.journal.Durable()-1)
}

// maybeSaveChunkCount records a new journal chunk in the hard state before acknowledged frames can depend on it.
// Otherwise recovery could not notice that the chunk is missing or truncated. Every save includes the count, so an
// extra save is only needed when the journal asks for it.
func (hs *hardStateWriter) maybeSaveChunkCount(out *event.Buf) {
	hs.journal.RegisterChunks(hs.durable.Super.Chunks) // in a ring with gaps, the count can be saved first
	if hs.needsChunkCount() {
		out.Hit("store/chunk-counted")
		hs.save(func(h *HardState) { h.Super.Chunks = hs.journal.Chunks() }, nil, out)
	}
}

// needsChunkCount reports whether the journal will soon need a chunk that no save includes.
func (hs *hardStateWriter) needsChunkCount() bool {
	return hs.journal.Chunks() > hs.wanted.Super.Chunks && hs.journal.NeedsRegistration()
}

// nextDeadline returns when maybeSaveBound or maybeSaveChunkCount must be called.
func (hs *hardStateWriter) nextDeadline() event.Time {
	if hs.needsChunkCount() { // The components that advance later in a step can make the journal need a chunk.
		return hs.now
	}
	if mutant.Enabled(mutant.BoundTimerForgotten) {
		return event.Never
	}
	return hs.boundAt
}

// maxBoundLag is how long the saved bound may lag the journal.
func (hs *hardStateWriter) maxBoundLag() event.Time { return hs.cfg.CheckpointAge / 8 }

// laggingBound schedules the save of a bound that is ahead of the saved one.
type laggingBound struct {
	bound uint64
	due   event.Time // maxBoundLag after the saved bound fell behind
	// spentUntil limits the saves before due. Each one moves it ahead by maxBoundLag.
	spentUntil event.Time
}

const (
	// idleSeals is the pause after which the journal counts as idle, in units of Config.SealAfter. It is long enough
	// that a steady load causes no saves before they are due.
	idleSeals = 50
	// idleSaves is how many pauses in quick succession get a save. After those, one per maxBoundLag does.
	idleSaves = 16
)

// maybeSaveBound saves the durable bound when the journal has become idle, and at the latest maxBoundLag after the
// bound has advanced. Until then, a loss of the last frames together with their seal would pass for a torn tail.
func (hs *hardStateWriter) maybeSaveBound(out *event.Buf) {
	l := &hs.lagging
	switch bound := hs.durableBound(); {
	case bound == hs.wanted.Super.Durable:
		hs.boundAt = event.Never
	case hs.boundAt == event.Never || bound != l.bound && hs.now < l.due:
		if hs.boundAt == event.Never {
			l.due = hs.now + hs.maxBoundLag()
		}
		l.bound = bound
		hs.boundAt = min(l.due, max(hs.now+idleSeals*hs.cfg.SealAfter, l.spentUntil-(idleSaves-1)*hs.maxBoundLag()))
		if mutant.Enabled(mutant.IdleBoundUnsaved) {
			hs.boundAt = l.due
		}
	case hs.now >= hs.boundAt:
		if hs.now < l.due {
			out.Hit("store/bound-saved-when-idle")
			l.spentUntil = max(l.spentUntil, hs.now) + hs.maxBoundLag()
		}
		hs.boundAt = event.Never
		out.Hit("store/bound-learned")
		hs.save(func(h *HardState) { h.Super.Durable = bound }, nil, out)
	}
}
