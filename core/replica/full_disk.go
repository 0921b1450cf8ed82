package replica

import (
	"slices"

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
	isSuccessor := func(p peer) bool { return slices.Contains(r.assignment.ISR, p.node) && r.maySucceedFullLeader(&p) }
	lacksRecords := func(p peer) bool { return isSuccessor(p) && (!p.matched || p.flushed < r.log.End()) }
	return r.full && slices.ContainsFunc(r.peers, isSuccessor) && !slices.ContainsFunc(r.peers, lacksRecords)
}

// maySucceedFullLeader reports whether p has room, as far as this leader knows.
func (r *Replica) maySucceedFullLeader(p *peer) bool {
	if mutant.Enabled(mutant.FullSuccessorChosen) {
		return true
	}
	return !p.full
}

// staysOutWhileFull reports whether p is kept out of the ISR for its full disk. As a member it would stall the next
// write, and could be given back the leadership that it has just left.
func (r *Replica) staysOutWhileFull(p *peer) bool { return p.full && !r.full && r.EnoughReplicas() }
