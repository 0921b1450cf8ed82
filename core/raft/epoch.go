package raft

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// save changes what this machine has promised, and has it made durable.
func (r *Raft) save(h HardState) {
	old := r.hard
	if h.Epoch < old.Epoch || h.Epoch == old.Epoch && !old.Vote.Nobody() && h.Vote != old.Vote {
		invariant.Violated("E-1: vote for node %d in epoch %d, after one for node %d in epoch %d",
			h.Vote.Node, h.Epoch, old.Vote.Node, old.Epoch)
	}
	if old.Amnesiac && (!h.Amnesiac || !h.Vote.Nobody()) {
		invariant.Violated("E-6: a vote for node %d in epoch %d of a voter that forgot what it promised", h.Vote.Node, h.Epoch)
	}
	r.over = r.over && h.Epoch == old.Epoch
	r.hard = h
	if mutant.Enabled(mutant.RaftEpochInMemory) {
		if h.Vote == r.cfg.Self {
			return
		}
	}
	r.persist(h)
}

// enter is the one place that changes the role. It forgets everything that belongs to the role before.
func (r *Raft) enter(role Role, leader event.NodeID) {
	if !r.stands() {
		role = Observer
	}
	patience := r.timers.At(election)
	r.timers.Clear(election)
	r.timers.Clear(contact)
	r.timers.Clear(retry)
	r.role, r.leader = role, leader
	r.heard, r.asked, r.leaderHW, r.leaving, r.load = false, false, 0, false, download{}
	r.observers = nil
	for i := range r.voters {
		r.voters[i] = stranger(r.voters[i].id)
	}
	switch role {
	case Unattached:
		// Another epoch is no reason to be patient for longer: who counts epochs up would hold off everybody else.
		r.timers.Set(election, min(patience, r.now+r.jitter()))
	case Voted, Prospective, Candidate, Resigned:
		r.timers.Set(election, r.now+r.jitter())
	case Leader:
		if !r.alone() {
			r.timers.Set(contact, r.now+r.cfg.FetchTimeout)
		}
	case Follower:
		r.timers.Set(contact, r.now+r.cfg.FetchTimeout)
	case Observer:
		r.timers.Set(retry, r.now+r.cfg.Retry)
		if leader != event.NoNode {
			r.timers.Set(contact, r.now+r.cfg.FetchTimeout)
		}
	}
}

// jitter is how long to wait for a leader before standing.
func (r *Raft) jitter() event.Time {
	t := r.cfg.ElectionTimeout
	return t + event.Time(r.cfg.Rand.Uint64N(uint64(t)))
}

// convert makes an observer of who may not be elected any more, or the other way round. Its leader stays.
func (r *Raft) convert() {
	if r.role == Leader || r.halted || r.stands() == (r.role != Observer) {
		return
	}
	heard, hw, role := r.heard, r.leaderHW, Unattached
	switch {
	case r.leader != event.NoNode:
		role = Follower
	case !r.hard.Vote.Nobody():
		role = Voted
	}
	r.enter(role, r.leader)
	r.heard, r.leaderHW = heard, hw
	if r.leader != event.NoNode {
		r.timers.Set(retry, r.now+r.cfg.Retry)
	}
}

// finish ends an input. Others are told of a new role once, as it is at the end.
func (r *Raft) finish() []Output {
	r.convert()
	if h := r.knows(); r.role != r.told || h != r.toldHint {
		r.told, r.toldHint = r.role, h
		r.put(Output{Kind: RoleChanged, Role: r.role, Epoch: h.Epoch, Leader: h.Node})
	}
	return r.release()
}
