package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// ProposalResponse is the controller's AlterPartition result for the proposal made at LeaderEpoch and PartitionEpoch.
type ProposalResponse struct {
	LeaderEpoch    int32
	PartitionEpoch int32
	Code           event.Code
}

// isrChange is the ISR proposal in flight.
type isrChange struct {
	inFlight bool
	p        event.ISRProposal
}

// reset clears the proposal once it is resolved or its epoch has ended.
func (c *isrChange) reset() { c.inFlight, c.p.ISR = false, c.p.ISR[:0] }

// has reports whether n is a member of the proposed set.
func (c *isrChange) has(n event.NodeID) bool {
	if c.p.Kind == event.ProposeSwitch && n == futureID(c.p.Future.Node) {
		return true
	}
	return slices.ContainsFunc(c.p.ISR, func(m event.ISRMember) bool { return m.Node == n })
}

// ProposeISRChange returns the ISR change that is due, if any, and marks it as in flight. The ISR itself changes only
// when the controller commits it.
//
// A leader that cannot commit proposes an ISR without itself, so that the controller elects another replica. Any other
// leader removes the followers that lag, and adds those that have caught up. If the ISR is right as it is, a planned
// change may be due instead; see handover.go.
//
// Call it several times per Config.Lag. It may make the high watermark wait for a follower that trails it, and the
// caller must then call ExpireJoinWaits at JoinDeadline.
func (r *Replica) ProposeISRChange(now event.Time) (event.ISRProposal, bool) {
	if r.role != Leader || r.pendingISR.inFlight {
		return event.ISRProposal{}, false
	}
	r.expireHandover(now)
	switch {
	case r.proposeYielding():
	case r.mustStepDown(now):
		r.proposeSteppingDown(now)
	case r.mayOfferLeadershipToELR(now):
		r.offeredAt = now
		r.proposeSteppingDown(now)
	case r.mayLoseInheritedLog():
		// No follower may join until that log is durable.
	case r.shouldLeaveFullDisk():
		r.proposeLeavingFullDisk()
	default:
		r.proposeShrinkOrExpand(now)
	}
	return r.PendingProposal()
}

// mustStepDown reports whether this leader's own disk holds up all commits, and a follower can take over.
func (r *Replica) mustStepDown(now event.Time) bool {
	flushLags := now >= r.lagDeadline(r.log.Flushed())
	return (r.unfit || r.stalled || flushLags) && r.hasSuccessor(now)
}

// mayOfferLeadershipToELR reports whether this leader cannot write, and only a member of the ELR could take over. Those
// have all committed records, but only the controller knows whether one is alive. The leader asks once per Config.Lag.
func (r *Replica) mayOfferLeadershipToELR(now event.Time) bool {
	a := &r.assignment
	return (r.unfit || r.stalled) && len(a.ISR) == 1 && len(a.ELR) > 0 && now >= r.offeredAt+r.cfg.Lag
}

// proposeSteppingDown proposes an ISR of the followers that can take over. The leader stays in the ELR if it is sure to
// keep all committed records.
func (r *Replica) proposeSteppingDown(now event.Time) {
	mayLoseLog := r.mayLoseInheritedLog()
	r.pendingISR.inFlight = r.draftProposal(func(p *peer) bool {
		switch {
		case p == nil:
			return false
		case slices.Contains(r.assignment.ISR, p.node):
			return r.staysInISR(now, p) && !p.log.incomplete
		}
		// After an unclean election, the leader is alone in the ISR, so its successor must join.
		return mayLoseLog && r.joinsISR(now, p)
	})
	r.pendingISR.p.Intact = !r.unfit && !mayLoseLog
}

// proposeShrinkOrExpand proposes an ISR of the leader and the followers that are in sync, unless that is the current
// one. It leaves out a follower with a slow disk while commits do not need it.
func (r *Replica) proposeShrinkOrExpand(now event.Time) {
	for i := range r.peers {
		r.observeJoiningFollower(now, &r.peers[i])
	}
	changed := r.draftProposal(func(p *peer) bool {
		switch {
		case p == nil:
			return true
		case slices.Contains(r.assignment.ISR, p.node):
			return r.staysInISR(now, p) && !r.canSpare(now, p.node) && !p.log.incomplete
		}
		return r.joinsISR(now, p) && !r.canSpare(now, p.node)
	})
	r.pendingISR.inFlight = changed || r.pendingISR.p.Incomplete != nil || r.proposePlannedChange(now)
}

// draftProposal prepares a proposal of the replicas for which isMember holds, and reports whether those differ from the
// ISR. It passes nil for the leader.
func (r *Replica) draftProposal(isMember func(*peer) bool) (changed bool) {
	a := &r.assignment
	next := r.pendingISR.p.ISR[:0]
	for _, n := range r.sortedReplicas() {
		member := event.ISRMember{Node: n, BrokerEpoch: r.brokerEpoch}
		p := r.peer(n)
		if p != nil {
			member.BrokerEpoch = p.brokerEpoch
		}
		included := isMember(p)
		if included {
			next = append(next, member)
		}
		changed = changed || included != slices.Contains(a.ISR, n)
	}
	r.pendingISR.p = event.ISRProposal{
		TP: a.TP, LeaderEpoch: a.LeaderEpoch, PartitionEpoch: a.PartitionEpoch, ISR: next,
		Incomplete: r.incompleteFollowers(),
	}
	return changed
}

// joinsISR reports whether the next proposal adds p, which is not in the ISR (REPL4).
func (r *Replica) joinsISR(now event.Time, p *peer) bool {
	return r.canExpandISR(now, p) && r.isNextToJoin(now, p)
}

// mayLoseInheritedLog reports whether this leader may have been elected uncleanly, and the log that it had then is not
// durable. A power loss could remove records that a follower holds as committed, or restore committed records that a
// follower lacks. If both were electable, the replica that has them would stop when the other is elected.
func (r *Replica) mayLoseInheritedLog() bool {
	a := &r.assignment
	// A flushed record proves that the reset before it is durable.
	mayUndoReset := r.resetPending && r.log.Flushed() == r.log.Start()
	return a.Recovering && len(a.ISR) == 1 && len(a.ELR) == 0 && (r.log.Flushed() < r.epochStart || mayUndoReset)
}

// SetResetPending records whether the last reset of the log may not be durable yet, which its offsets do not show. A
// caller that allows unclean elections and flushes resets later must call it before ProposeISRChange.
func (r *Replica) SetResetPending(yes bool) { r.resetPending = yes }

// hasSuccessor reports whether a follower can take over from this leader.
func (r *Replica) hasSuccessor(now event.Time) bool {
	fromOutsideISR := r.mayLoseInheritedLog()
	return slices.ContainsFunc(r.peers, func(p peer) bool {
		if slices.Contains(r.assignment.ISR, p.node) {
			return now < r.shrinkISRDeadline(&p) && !p.log.incomplete
		}
		return fromOutsideISR && !p.isFuture() && r.joinsISR(now, &p)
	})
}

// IsOnlyCandidate reports whether this replica leads, and no other could be elected: the ISR has no other member, and
// the ELR is empty or the controller has found none of its members alive.
func (r *Replica) IsOnlyCandidate() bool {
	return r.role == Leader && len(r.assignment.ISR) == 1 && (len(r.assignment.ELR) == 0 || r.offerRefused)
}

// canSpare reports whether follower n has a slow disk, and commits need not wait for it: the ISR has enough other
// members that keep up, and at least two, so that a committed record is never on one disk only.
func (r *Replica) canSpare(now event.Time, n event.NodeID) bool {
	a := &r.assignment
	if !slices.Contains(a.Slow, n) {
		return false
	}
	others := 1 // the leader
	for i := range r.peers {
		p := &r.peers[i]
		if slices.Contains(a.ISR, p.node) && !slices.Contains(a.Slow, p.node) && now < r.shrinkISRDeadline(p) {
			others++
		}
	}
	if mutant.Enabled(mutant.SlowFollowerNeverCounts) {
		return true
	}
	return others >= max(r.MinISR(), 2)
}

// FullyReplicated reports whether every replica is in the ISR and has flushed the whole log. It is a fast path for
// the common case in which there is nothing to propose.
func (r *Replica) FullyReplicated() bool {
	if r.unfit || r.stalled || r.full || r.pendingISR.inFlight || len(r.assignment.ISR) < len(r.assignment.Replicas) ||
		r.log.Flushed() < r.log.End() || len(r.assignment.Slow)+len(r.assignment.Futures) > 0 || r.handover.active {
		return false
	}
	for i := range r.peers {
		if p := &r.peers[i]; !p.matched || p.flushed < r.log.End() || p.log.ahead || p.log.incomplete {
			return false
		}
	}
	return true
}

// SetUnfitToLead records whether this replica has a failed disk or has lost part of its log. An unfit leader proposes
// an ISR without itself, so that the controller elects another ISR or ELR member.
func (r *Replica) SetUnfitToLead(yes bool) { r.unfit = yes }

// SetStalled records whether this replica's disk has stopped completing writes. A stalled leader hands over like an
// unfit one, but still has every committed record.
func (r *Replica) SetStalled(yes bool) { r.stalled = yes }

// ProposeLeavingISR returns the proposal with which a follower that lost records leaves the ISR and ELR, and whether
// to send it. The controller also bumps the leader epoch, so the leader discards this follower's progress. reported
// indicates that the leader may have recorded such progress.
func (r *Replica) ProposeLeavingISR(reported bool) (event.ISRProposal, bool) {
	p := event.ISRProposal{
		TP: r.assignment.TP, LeaderEpoch: r.assignment.LeaderEpoch, PartitionEpoch: r.assignment.PartitionEpoch,
	}
	if r.assignment.IsFuture {
		p.Kind = event.ProposeNewEpoch
		return p, r.role == Follower && r.assignment.Leader >= 0 && reported
	}
	for _, n := range r.assignment.ISR {
		if n != r.cfg.Self {
			p.ISR = append(p.ISR, event.ISRMember{Node: n, BrokerEpoch: -1})
		}
	}
	return p, r.role == Follower && r.assignment.Leader >= 0 && len(p.ISR) > 0 && (reported || r.inISROrELR())
}

// IsNonElectableFollower reports whether this replica follows a leader and is in neither the ISR nor the ELR, so that
// no guarantee depends on its log.
func (r *Replica) IsNonElectableFollower() bool {
	return r.role == Follower && r.assignment.Leader >= 0 && !r.inISROrELR()
}

func (r *Replica) inISROrELR() bool {
	return slices.Contains(r.assignment.ISR, r.cfg.Self) || slices.Contains(r.assignment.ELR, r.cfg.Self)
}

// PendingProposal returns a copy of the proposal in flight, if any. Resending it is safe.
func (r *Replica) PendingProposal() (event.ISRProposal, bool) {
	if !r.pendingISR.inFlight {
		return event.ISRProposal{}, false
	}
	p := r.pendingISR.p
	p.ISR = slices.Clone(p.ISR)
	return p, true
}

// OnProposalResponse handles the controller's response. It does not resolve the proposal: both acceptance and
// rejection are committed as a new partition epoch, and the maximal ISR applies until that arrives. Acting on a
// rejection earlier would be unsafe, because a duplicate of the proposal could still be accepted.
//
// A rejected follower is not proposed again for Config.Lag, or 2 s if that is less. A leader whose own removal was
// accepted steps down immediately, because its failing disk may keep it from receiving the metadata update.
func (r *Replica) OnProposalResponse(now event.Time, resp ProposalResponse) {
	if mutant.Enabled(mutant.ReplicaResponseSettles) {
		if r.pendingISR.inFlight && resp.Code == event.CodeNone &&
			resp.LeaderEpoch == r.assignment.LeaderEpoch && resp.PartitionEpoch == r.assignment.PartitionEpoch {
			a := r.assignment
			a.ISR = slices.DeleteFunc(r.sortedReplicas(), func(n event.NodeID) bool { return !r.pendingISR.has(n) })
			a.PartitionEpoch++
			r.updateAssignment(now, a)
		}
	}
	if r.role != Leader || !r.pendingISR.inFlight || resp.LeaderEpoch != r.pendingISR.p.LeaderEpoch ||
		resp.PartitionEpoch != r.pendingISR.p.PartitionEpoch {
		return
	}
	if resp.Code == event.CodeNone && !r.pendingISR.has(r.cfg.Self) {
		r.transitionTo(now, Offline, "handed over leadership")
		r.assignment.Leader = event.NoNode // the next assignment names the new leader
		return
	}
	if resp.Code != event.CodeIneligibleReplica {
		return
	}
	if len(r.pendingISR.p.ISR) == 0 {
		r.offerRefused = true
	}
	for i := range r.peers {
		if p := &r.peers[i]; r.pendingISR.has(p.node) && !slices.Contains(r.assignment.ISR, p.node) {
			p.rejected, p.rejectedAt = true, now
		}
	}
	if mutant.Enabled(mutant.ReplicaRefusalSettles) {
		r.pendingISR.reset()
		r.advanceHW()
	}
}

// updateAssignment applies a newer assignment within the same leader epoch. It resolves any pending proposal, since
// the controller rejects proposals with an older partition epoch. The ISR may have shrunk, so the high watermark is
// recomputed.
func (r *Replica) updateAssignment(now event.Time, a event.Assignment) {
	r.assignment = cloneAssignment(a)
	if r.role != Leader {
		return
	}
	for i := range r.peers {
		if p := &r.peers[i]; slices.Contains(a.ISR, p.node) {
			p.notAddedAt = 0
			p.join = joinAttempt{}
		} else if r.pendingISR.inFlight && r.pendingISR.has(p.node) {
			p.notAddedAt, p.silent = a.PartitionEpoch, true
			p.join = joinAttempt{}
		}
	}
	r.pendingISR.reset()
	r.reconcilePeers()
	r.confirmByFollowers()
	r.applyAssignedHandover(now)
	r.advanceHW()
	r.checkInvariants()
}

// NextDeadline returns the time at which an ISR member next falls out of sync, when ProposeISRChange should be
// called.
func (r *Replica) NextDeadline() event.Time {
	at := event.Never
	if r.role != Leader || r.pendingISR.inFlight {
		return at
	}
	r.checkGrowth()
	for i := range r.peers {
		if p := &r.peers[i]; slices.Contains(r.assignment.ISR, p.node) {
			at = min(at, r.shrinkISRDeadline(p))
		}
	}
	return at
}

// HasLaggingMember reports whether this replica leads, and a follower in the ISR has lagged for Config.Lag.
func (r *Replica) HasLaggingMember(now event.Time) bool {
	return r.role == Leader && slices.ContainsFunc(r.peers, func(p peer) bool {
		return slices.Contains(r.assignment.ISR, p.node) && now >= r.shrinkISRDeadline(&p)
	})
}

// shrinkISRDeadline returns when p falls out of sync unless it makes progress, or Never if it is caught up.
func (r *Replica) shrinkISRDeadline(p *peer) event.Time {
	if !p.matched {
		if mutant.Enabled(mutant.SilentFollowerStays) {
			return event.Never
		}
		return r.since + r.cfg.Lag
	}
	return r.lagDeadline(p.flushed)
}

// lagDeadline returns when a replica at this flushed offset has lagged for Config.Lag, or Never if it is caught up.
func (r *Replica) lagDeadline(flushed int64) event.Time {
	// Only appends are sampled. A coordinator appends nothing until the records that it inherited are committed.
	if flushed < r.epochStart {
		return r.since + r.cfg.Lag
	}
	behind := r.lag.behindSince(flushed)
	if behind == event.Never {
		return event.Never
	}
	return behind + r.cfg.Lag
}

// canExpandISR reports whether p may join the ISR. It must be a candidate that has flushed all committed records.
func (r *Replica) canExpandISR(now event.Time, p *peer) bool {
	return p.flushed >= r.hw && r.isJoinCandidate(now, p)
}

// maxRejectionBackoff limits the wait of a follower that the controller has rejected. It may have been fenced only
// briefly, and the partition may take no writes without it.
const maxRejectionBackoff = 2 * event.Second

// isJoinCandidate reports whether p has flushed up to the start of the leader's epoch, has reached the leader's log
// start offset, and lags by less than half of Config.Lag. After a rejection it backs off.
func (r *Replica) isJoinCandidate(now event.Time, p *peer) bool {
	minOffset := r.epochStart
	if mutant.Enabled(mutant.ReplicaJoinsEarly) {
		minOffset = 0
	}
	if !p.matched || p.flushed < minOffset || p.logStart < r.log.Start() {
		return false // as leader, it could lack committed records or expose deleted ones
	}
	if r.awaitsFollowers { // A larger ISR would end the ELR, whose members may be ahead.
		return false
	}
	if r.staysOutWhileFull(p) {
		return false
	}
	if p.silent || p.rejected && now-p.rejectedAt < min(r.cfg.Lag, maxRejectionBackoff) {
		return false
	}
	behind := r.lag.behindSince(p.flushed)
	if mutant.Enabled(mutant.VariantJoinsLate) {
		return behind == event.Never
	}
	return behind == event.Never || now-behind < r.cfg.Lag/2
}

// isNextToJoin reports whether it is p's turn to be proposed. The controller rejects a whole proposal for one
// ineligible member and does not name it, so the followers of a failed proposal are retried singly, in rotation.
func (r *Replica) isNextToJoin(now event.Time, p *peer) bool {
	return p.notAddedAt == 0 || !slices.ContainsFunc(r.peers, func(q peer) bool {
		earlier := q.notAddedAt < p.notAddedAt || q.notAddedAt == p.notAddedAt && q.node < p.node
		return earlier && !q.isFuture() && !slices.Contains(r.assignment.ISR, q.node) && r.canExpandISR(now, &q)
	})
}

// sortedReplicas returns the replicas ordered by node ID.
func (r *Replica) sortedReplicas() []event.NodeID {
	nodes := slices.Clone(r.assignment.Replicas)
	slices.Sort(nodes)
	return nodes
}
