package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A frame is proven once a later durable frame, or the hard state, records that it was durable. Segment bytes may be
// destroyed only when the entry that discards them is proven:
//
//	frames    [ 10 direct ][ 11 delete ][ 12 seal: frames below 12 are durable ]
//	                             |            |
//	                             |            proven: the directory may be removed
//	                             durable: acknowledged
//
// Suppose the directory were removed earlier and the broker crashed. Recovery would find the blocks of frame 10 gone,
// take it for a torn tail, and discard the acknowledged frame 11 with it. With the proof, recovery knows that 10 was
// durable and that 11 explains the missing blocks (recovery_direct.go).
//
// A proof in the hard state may include the newest frame, which durableBound excludes. If exactly that frame is
// corrupted before the next is written, the store refuses to open rather than silently dropping it.

// isProven reports whether any future recovery will know that frame seq was durable. All replayed frames count, since
// recovery proves them itself before it removes a file (proveFrames), and cuts none.
func (hs *hardStateWriter) isProven(seq uint64) bool {
	return hs.state == Opening || seq < max(hs.journal.Proven(), hs.durable.Super.Durable)
}

// proveNow proves the durable frame seq through the hard state. It is for work that a checkpoint waits for: a seal
// needs journal space, which only that checkpoint may be able to free.
func (hs *hardStateWriter) proveNow(seq uint64, out *event.Buf) {
	if hs.isProven(seq) || seq >= hs.journal.Durable() || seq < hs.wanted.Super.Durable {
		return
	}
	if mutant.Enabled(mutant.TruncateBeforeProven) {
		return
	}
	out.Hit("store/proven-apart")
	hs.save(func(h *HardState) { h.Super.Durable = seq + 1 }, nil, out)
}
