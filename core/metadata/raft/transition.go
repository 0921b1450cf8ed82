package raft

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// saveHardState updates the epoch and vote and emits a Persist output.
func (r *Raft) saveHardState(h HardState) {
	old := r.hard
	if h.Epoch < old.Epoch || h.Epoch == old.Epoch && !old.Vote.IsZero() && h.Vote != old.Vote {
		invariant.Violated("E-1: vote for node %d in epoch %d, after one for node %d in epoch %d",
			h.Vote.Node, h.Epoch, old.Vote.Node, old.Epoch)
	}
	if old.Lost && (!h.Lost || !h.Vote.IsZero()) {
		invariant.Violated("E-6: vote for node %d in epoch %d by a voter that lost its hard state",
			h.Vote.Node, h.Epoch)
	}
	r.leaderResigned = r.leaderResigned && h.Epoch == old.Epoch
	r.hard = h
	if mutant.Enabled(mutant.RaftEpochInMemory) {
		if h.Vote == r.cfg.Self {
			return
		}
	}
	r.persist(h)
}

// transitionTo is the only function that changes the role. It resets all state of the previous role.
func (r *Raft) transitionTo(role Role, leader event.NodeID) {
	if !r.isElectable() {
		role = Observer
	}
	deadline := r.timers.At(electionTimer)
	r.timers.Clear(electionTimer)
	r.timers.Clear(fetchTimer)
	r.timers.Clear(retryTimer)
	r.role, r.leader = role, leader
	if leader != event.NoNode {
		r.voterWait = voterWait{}
	}
	r.heardFromLeader, r.fetchInFlight, r.leaderHW, r.resigning, r.download = false, false, 0, false, download{}
	r.observers = nil
	for i := range r.voters {
		r.voters[i] = newPeer(r.voters[i].id)
	}
	switch role {
	case Unattached:
		// A new epoch must not extend the deadline, or a node that keeps raising the epoch would stop all others from
		// running for election.
		r.timers.Set(electionTimer, min(deadline, r.now+r.randomElectionTimeout()))
	case Voted, Prospective, Candidate, Resigned:
		r.timers.Set(electionTimer, r.now+r.randomElectionTimeout())
	case Leader:
		if !r.isOnlyVoter() {
			r.timers.Set(fetchTimer, r.now+r.cfg.FetchTimeout)
		}
	case Follower:
		r.timers.Set(fetchTimer, r.now+r.cfg.FetchTimeout)
	case Observer:
		r.timers.Set(retryTimer, r.now+r.cfg.Retry)
		if leader != event.NoNode {
			r.timers.Set(fetchTimer, r.now+r.cfg.FetchTimeout)
		}
	}
}

// randomElectionTimeout returns a duration in [ElectionTimeout, 2*ElectionTimeout).
func (r *Raft) randomElectionTimeout() event.Time {
	t := r.cfg.ElectionTimeout
	return t + event.Time(r.cfg.Rand.Uint64N(uint64(t)))
}

// reconcileObserverRole switches to Observer if this node is no longer electable, and back if it is again. It keeps
// the known leader.
func (r *Raft) reconcileObserverRole() {
	if r.role == Leader || r.halted || r.isElectable() == (r.role != Observer) {
		return
	}
	heard, hw, role := r.heardFromLeader, r.leaderHW, Unattached
	switch {
	case r.leader != event.NoNode:
		role = Follower
	case !r.hard.Vote.IsZero():
		role = Voted
	}
	r.transitionTo(role, r.leader)
	r.heardFromLeader, r.leaderHW = heard, hw
	if r.leader != event.NoNode {
		r.timers.Set(retryTimer, r.now+r.cfg.Retry)
	}
}

// finish completes an input and returns the outputs that can be released. It emits at most one RoleChanged, for the
// final role.
func (r *Raft) finish() []Output {
	r.reconcileObserverRole()
	if h := r.leaderHint(); r.role != r.reportedRole || h != r.reportedLeader {
		r.reportedRole, r.reportedLeader = r.role, h
		r.emit(Output{Kind: RoleChanged, Role: r.role, Epoch: h.Epoch, Leader: h.Node})
	}
	return r.release()
}
