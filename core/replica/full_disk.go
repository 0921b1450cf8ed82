package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// SetDiskFull records whether this replica's disk has no room for new records. Such a leader hands over to the members
// of the ISR that have room, and keeps leading if none has.
func (r *Replica) SetDiskFull(yes bool) { r.full = yes }

// shouldLeaveFullDisk reports whether this leader's disk is full, and a member of the ISR has room. It waits until all
// such members have its whole log, because any of them may be elected, and it still works well enough to lose nothing.
func (r *Replica) shouldLeaveFullDisk() bool {
	if mutant.Enabled(mutant.FullLeaderStays) {
		return false
	}
	if !r.full {
		return false
	}
	found := false
	for i := range r.peers {
		if p := &r.peers[i]; r.isMemberWithRoom(p) {
			if !p.matched || p.flushed < r.log.End() {
				return false
			}
			found = true
		}
	}
	return found
}

// proposeLeavingFullDisk proposes an ISR of the members that have room.
func (r *Replica) proposeLeavingFullDisk() {
	r.pendingISR.inFlight = r.draftProposal(func(p *peer) bool { return p != nil && r.isMemberWithRoom(p) })
	r.pendingISR.p.Intact = !r.unfit
	if len(r.pendingISR.p.ISR) == 0 {
		invariant.Violated("R-11: a leader leaves its full disk, but none of the ISR %v has room", r.assignment.ISR)
	}
}

// isMemberWithRoom reports whether p is in the ISR, and has not reported a full disk.
func (r *Replica) isMemberWithRoom(p *peer) bool {
	full := p.full
	if mutant.Enabled(mutant.FullSuccessorChosen) {
		full = false
	}
	return !full && slices.Contains(r.assignment.ISR, p.node)
}

// staysOutWhileFull reports whether p is kept out of the ISR for its full disk. As a member it would stall the next
// write, and could be given back the leadership that it has just left.
func (r *Replica) staysOutWhileFull(p *peer) bool { return p.full && !r.full && r.EnoughReplicas() }
