package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// A leader acknowledges an acks=1 write before any other replica has it. Before another replica takes its place as
// planned, it therefore hands over (R-9, docs/internals/design/replication.md#handover):
//
//  1. It notes its flushed end, which covers all that it has acknowledged.
//  2. From then on, it acknowledges only committed records, which every successor has.
//  3. Once the successor has flushed up to the noted offset, it proposes the change.
//
// The successor is another broker, which the assignment names, or this broker's future replica.

// handover is the leader's state from the first of those steps until the change is made or abandoned.
type handover struct {
	active bool
	end    int64 // no uncommitted record at or above this offset has been acknowledged
	since  event.Time
}

// IsLeaving reports whether the leader hands over or resigns, and so may acknowledge only committed records.
func (r *Replica) IsLeaving() bool {
	if mutant.Enabled(mutant.HandoverKeepsAcking) {
		return false
	}
	resigns := r.pendingISR.inFlight && len(r.pendingISR.p.ISR) > 0 && !r.pendingISR.has(r.cfg.Self)
	return r.handover.active || resigns
}

// LeaderAckEnd returns the offset below which the leader may acknowledge writes with acks=1.
func (r *Replica) LeaderAckEnd() int64 {
	if r.IsLeaving() {
		return min(r.hw, r.log.Flushed())
	}
	return r.log.Flushed()
}

// OnLeaderAck records that the leader has acknowledged a write with acks=1 whose records end at the given offset.
func (r *Replica) OnLeaderAck(end int64) {
	if mutant.Enabled(mutant.LeaderAcksUnreported) {
		return
	}
	r.ackedEnd = max(r.ackedEnd, end)
}

// inheritAcks sets ackedEnd for a replica that is about to lead. An earlier leader may have acknowledged any record of
// its log. That matters unless the only other replica that can be elected is the predecessor, which has them too.
func (r *Replica) inheritAcks(predecessor event.NodeID) {
	if r.role == Leader {
		return
	}
	r.ackedEnd = 0
	if mutant.Enabled(mutant.InheritedAcksUnreported) {
		return
	}
	mayLackRecords := func(n event.NodeID) bool { return n != r.cfg.Self && n != predecessor }
	if slices.ContainsFunc(r.assignment.ISR, mayLackRecords) || slices.ContainsFunc(r.assignment.ELR, mayLackRecords) {
		r.ackedEnd = r.log.End()
	}
}

// IsReplaceable reports whether the members of the ELR have every record of this replica that may have been
// acknowledged (C-23). They have the committed ones. A follower cannot tell which of the others were acknowledged.
func (r *Replica) IsReplaceable() bool {
	switch r.role {
	case Leader:
		return r.ackedEnd <= r.hw
	case Follower:
		return r.log.End() <= r.hw
	}
	return false
}

// IsHandoverDue reports whether a successor has caught up, so that the caller should call ProposeISRChange at once.
func (r *Replica) IsHandoverDue(now event.Time) bool {
	if !r.handover.active || r.pendingISR.inFlight {
		return false
	}
	if h := r.assignment.Handover; h.Pending {
		return r.hasAcknowledgedRecords(r.peer(h.To)) && !r.awaitsISR(now)
	}
	future := r.peer(futureID(r.cfg.Self))
	return r.hasAcknowledgedRecords(future) && r.canExpandISR(now, future)
}

// isrCatchUpTime is how long the handover of a stopping leader waits for the followers other than the successor.
const isrCatchUpTime = 3 * event.Second

// PrepareStop notes that the broker has begun a controlled shutdown.
func (r *Replica) PrepareStop() { r.stopping = true }

// awaitsISR reports whether a stopping leader still waits for an in-sync follower. The successor may be stopping too,
// and any of them may be the first to return.
func (r *Replica) awaitsISR(now event.Time) bool {
	if !r.stopping || r.hw >= r.handover.end || now >= r.handover.since+isrCatchUpTime {
		return false
	}
	return slices.ContainsFunc(r.assignment.ISR, func(n event.NodeID) bool {
		return n != r.cfg.Self && !r.hasAcknowledgedRecords(r.peer(n))
	})
}

func (r *Replica) beginHandover(now event.Time) {
	if !r.handover.active {
		r.handover = handover{active: true, end: r.log.Flushed(), since: now}
	}
}

// applyAssignedHandover begins or ends the handover as the assignment says. No proposal to change the leader may be in
// flight, because the controller could still accept it.
func (r *Replica) applyAssignedHandover(now event.Time) {
	if r.pendingISR.inFlight {
		invariant.Violated("R-9: the handover of %s may end while a proposal is in flight", r.assignment.TP)
	}
	if r.assignment.Handover.Pending {
		r.beginHandover(now)
	} else {
		r.handover = handover{}
	}
}

// hasAcknowledgedRecords reports whether p, which may be nil, has flushed what was acknowledged before the handover.
func (r *Replica) hasAcknowledgedRecords(p *peer) bool {
	if mutant.Enabled(mutant.HandoverUnconfirmed) {
		return p != nil
	}
	return p != nil && p.matched && p.flushed >= r.handover.end
}

// proposePlannedChange makes the pending proposal one for a handover or a switch, and reports whether either is ready.
func (r *Replica) proposePlannedChange(now event.Time) bool {
	if !r.assignment.Handover.Pending {
		return r.proposeSwitch(now)
	}
	if !r.IsHandoverDue(now) {
		return false
	}
	r.pendingISR.p.Kind = event.ProposeHandover
	return true
}

// handOverToFuture begins or continues the handover to p, which is this broker's future replica, and reports whether p
// may take over.
func (r *Replica) handOverToFuture(now event.Time, p *peer) bool {
	if mutant.Enabled(mutant.SwitchSkipsHandover) {
		return true
	}
	r.beginHandover(now)
	return r.hasAcknowledgedRecords(p)
}

// expireHandover abandons a handover to a future replica that has not caught up within Config.Lag. The controller
// limits the time of the other handovers.
func (r *Replica) expireHandover(now event.Time) {
	if r.handover.active && now >= r.handover.since+r.cfg.Lag {
		r.applyAssignedHandover(now)
	}
}
