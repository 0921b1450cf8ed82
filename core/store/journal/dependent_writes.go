package journal

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// A direct entry refers to data that is written straight to a segment, in parallel with the frame. The frame is
// durable only when its own write and all such dependent writes have completed:
//
//	Stage, AddDependentWrite    EndTurn                 CompleteDependentWrite
//	      |---- segment write ----------------------------------->|
//	                               |---- frame write --->|        |--> durable, in sequence order
//
// Until then it counts against Config.InFlight, so at most W frames are ever above D (WAL1).

// AddDependentWrite makes frame seq wait for one more write. Call it right after staging the direct entry.
func (j *Journal) AddDependentWrite(seq uint64) {
	if seq != j.open.seq || len(j.open.entries) == 0 {
		invariant.Violated("J-9: dependent write added to frame %d, but the open frame is %d with %d entries",
			seq, j.open.seq, len(j.open.entries))
	}
	j.open.dependents++
}

// CompleteDependentWrite records that one of the segment writes that frame seq waits for has completed.
func (j *Journal) CompleteDependentWrite(seq uint64, now event.Time, out *event.Buf) {
	dependents := j.dependentsOf(seq)
	if dependents == nil || *dependents == 0 {
		if mutant.Enabled(mutant.AckBeforeDirect) {
			return
		}
		invariant.Violated("J-9: dependent write completed for frame %d, which has none outstanding", seq)
	}
	*dependents--
	if j.failure == "" {
		j.advanceDurable(now, out)
	}
}

func (j *Journal) dependentsOf(seq uint64) *int {
	for i := range j.inFlight {
		if j.inFlight[i].seq == seq {
			return &j.inFlight[i].dependents
		}
	}
	for i := range j.closed {
		if j.closed[i].seq == seq {
			return &j.closed[i].dependents
		}
	}
	if j.open.seq == seq {
		return &j.open.dependents
	}
	return nil
}

// complete reports whether the frame's own write and its dependent writes have all completed.
func (f *inFlightFrame) complete() bool {
	if mutant.Enabled(mutant.AckBeforeDirect) {
		return f.done
	}
	return f.done && f.dependents == 0
}

// Proven returns the sequence number below which a recovery is certain to know that frames were durable, because a
// later durable frame records it. Destroying data that a frame between Proven and Durable refers to could make that
// frame look torn, and recovery would then discard acknowledged data.
func (j *Journal) Proven() uint64 {
	if mutant.Enabled(mutant.TruncateBeforeProven) {
		return j.Durable()
	}
	return j.proven
}
