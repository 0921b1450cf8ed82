package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// ProposalAnswer is the controller's verdict over the proposal that was based on LeaderEpoch and PartitionEpoch.
type ProposalResponse struct {
	LeaderEpoch    int32
	PartitionEpoch int32
	Code           event.Code
}

// change is the proposal in flight.
type change struct {
	inFlight bool
	p        event.ISRProposal
}

// reset forgets a proposal: its epoch is over, or it is settled.
func (c *change) reset() { c.inFlight, c.p.ISR = false, c.p.ISR[:0] }

// has reports whether n is a member of the proposed set.
func (c *change) has(n event.NodeID) bool {
	return slices.ContainsFunc(c.p.ISR, func(m event.ISRMember) bool { return m.Node == n })
}

// Propose tells the ISR change that is due, if any, and takes it for sent. Members that are behind for longer than the
// window go; replicas that are in sync with half the window to spare, and hold everything from before this epoch, come
// (REPL4). This leader is a member like the others: while its disk hangs, nothing is committed until another one leads. The
// committed set changes only when the controller says so.
func (r *Replica) Propose(now event.Time) (event.ISRProposal, bool) {
	if r.role != Leader || r.change.inFlight {
		return event.ISRProposal{}, false
	}
	next := r.change.p.ISR[:0]
	changed := false
	yields := (r.unfit || now >= r.lateAt(r.log.Flushed())) &&
		slices.ContainsFunc(r.peers, func(p peer) bool { return slices.Contains(r.a.ISR, p.node) && now < r.outAt(&p) })
	if !yields && r.unfit && len(r.a.ISR) == 1 && len(r.a.ELR) > 0 && now >= r.offeredAt+r.cfg.Lag {
		yields, r.offeredAt = true, now // nothing was committed since these were in sync. The controller knows who of them is up
	}
	for _, n := range r.ordered() {
		in := slices.Contains(r.a.ISR, n)
		stays := n == r.cfg.Self && !yields
		epoch := r.brokerEpoch
		if p := r.peer(n); p != nil {
			epoch = p.brokerEpoch
			if in {
				stays = now < r.outAt(p) // otherwise, ISR shrink
			} else {
				stays = !yields && r.mayJoin(now, p) // ISR expand
			}
		}
		changed = changed || stays != in
		if stays {
			next = append(next, event.ISRMember{Node: n, BrokerEpoch: epoch})
		}
	}
	r.change.p = event.ISRProposal{TP: r.a.TP, LeaderEpoch: r.a.LeaderEpoch, PartitionEpoch: r.a.PartitionEpoch, ISR: next}
	if !changed {
		return event.ISRProposal{}, false
	}
	r.change.inFlight = true
	return r.Proposal()
}

// Calm reports whether all replicas are in sync and have everything, which most of many partitions do all the time: then there is nothing to propose.
func (r *Replica) Calm() bool {
	if r.unfit || r.change.inFlight || len(r.a.ISR) < len(r.a.Replicas) || r.log.Flushed() < r.log.End() {
		return false
	}
	for i := range r.peers {
		if p := &r.peers[i]; !p.matched || p.flushed < r.log.End() {
			return false
		}
	}
	return true
}

// Unfit says whether this replica should not lead: its disk failed, or a part of its log is lost. As a leader it proposes the in-sync set without
// itself then, if others are in it or eligible, and the controller has one of them lead.
func (r *Replica) Unfit(yes bool) { r.unfit = yes }

// Resign tells the in-sync set without this replica, which follows somebody and lacks a part of what it had: nobody is to count on it, and what its
// leader has heard of it is to be forgotten with the epoch. told says that the leader may have heard something.
func (r *Replica) Resign(told bool) (event.ISRProposal, bool) {
	p := event.ISRProposal{TP: r.a.TP, LeaderEpoch: r.a.LeaderEpoch, PartitionEpoch: r.a.PartitionEpoch}
	for _, n := range r.a.ISR {
		if n != r.cfg.Self {
			p.ISR = append(p.ISR, event.ISRMember{Node: n, BrokerEpoch: -1})
		}
	}
	return p, r.role == Follower && r.a.Leader >= 0 && len(p.ISR) > 0 && (told || r.counts())
}

// Spare reports whether nobody counts on what this replica has: it follows somebody, and is neither in sync nor eligible.
func (r *Replica) Spare() bool { return r.role == Follower && r.a.Leader >= 0 && !r.counts() }

func (r *Replica) counts() bool {
	return slices.Contains(r.a.ISR, r.cfg.Self) || slices.Contains(r.a.ELR, r.cfg.Self)
}

// Proposal is the change in flight, for sending again when an answer does not come: the controller takes a repetition
// for what it is.
func (r *Replica) Proposal() (event.ISRProposal, bool) {
	if !r.change.inFlight {
		return event.ISRProposal{}, false
	}
	p := r.change.p
	p.ISR = slices.Clone(p.ISR)
	return p, true
}

// OnProposalAnswer takes the controller's word. It settles nothing: whatever becomes of a proposal, a refusal included, is committed as the next
// partition epoch, and the maximal set holds until that arrives. A refusal that the leader acted upon could be overtaken by a copy of the
// proposal that is accepted later. A member that was refused is not proposed again for a while. A leader that has yielded its place leads no more: the
// disk that it yielded for may keep it from the metadata that says so.
func (r *Replica) OnProposalResponse(now event.Time, ans ProposalResponse) {
	if mutant.Enabled(mutant.ReplicaResponseSettles) {
		if r.change.inFlight && ans.Code == event.CodeNone &&
			ans.LeaderEpoch == r.a.LeaderEpoch && ans.PartitionEpoch == r.a.PartitionEpoch {
			a := r.a
			a.ISR = slices.DeleteFunc(r.ordered(), func(n event.NodeID) bool { return !r.change.has(n) })
			a.PartitionEpoch++
			r.adopt(now, a)
		}
	}
	if r.role != Leader || !r.change.inFlight || ans.LeaderEpoch != r.change.p.LeaderEpoch || ans.PartitionEpoch != r.change.p.PartitionEpoch {
		return
	}
	if ans.Code == event.CodeNone && !r.change.has(r.cfg.Self) {
		r.become(now, Offline, "another one leads instead")
		r.a.Leader = event.NoNode // who, comes with the next assignment
		return
	}
	if ans.Code != event.CodeIneligibleReplica {
		return
	}
	for _, m := range r.change.p.ISR {
		if p := r.peer(m.Node); p != nil && !slices.Contains(r.a.ISR, m.Node) {
			p.refused, p.refusedAt = true, now
		}
	}
	if mutant.Enabled(mutant.ReplicaRefusalSettles) {
		r.change.reset()
		r.advance()
	}
}

// adopt takes a newer committed assignment within a leader epoch: no role changes. At a leader, whatever was in flight
// is settled by it: a proposal that was based on an older partition epoch can no longer be accepted. The high watermark
// is looked at again, because the set may have shrunk.
func (r *Replica) adopt(now event.Time, a event.Assignment) {
	r.a = own(a)
	if r.role != Leader {
		return
	}
	r.change.reset()
	r.meetPeers()
	r.advance()
	r.check()
}

// NextDeadline is when Propose should be asked although nothing arrived: a member of the ISR falls out of sync then.
func (r *Replica) NextDeadline() event.Time {
	at := event.Never
	if r.role != Leader || r.change.inFlight {
		return at
	}
	for i := range r.peers {
		if p := &r.peers[i]; slices.Contains(r.a.ISR, p.node) {
			at = min(at, r.outAt(p))
		}
	}
	return at
}

// outAt is when a follower is out of sync if nothing more is heard of it; Never while it has everything.
func (r *Replica) outAt(p *peer) event.Time {
	if !p.matched {
		return r.since + r.cfg.Lag
	}
	return r.lateAt(p.flushed)
}

// lateAt is when a replica with this flushed end has been behind for the window; Never while it has everything.
func (r *Replica) lateAt(flushed int64) event.Time {
	behind := r.trail.behindSince(flushed)
	if behind == event.Never {
		return event.Never
	}
	return behind + r.cfg.Lag
}

// mayJoin reports whether a follower may be proposed: it holds what is committed and everything from before this epoch
// on its disk, and is well within the window. A follower that the controller refused waits a window.
func (r *Replica) mayJoin(now event.Time, p *peer) bool {
	least := max(r.hw, r.epochStart)
	if mutant.Enabled(mutant.ReplicaJoinsEarly) {
		least = r.hw
	}
	if !p.matched || p.flushed < least || p.start < r.log.Start() {
		return false // who leads next shows nothing that was let go, either
	}
	if p.refused && now-p.refusedAt < r.cfg.Lag {
		return false
	}
	behind := r.trail.behindSince(p.flushed)
	if mutant.Enabled(mutant.VariantJoinsLate) {
		return behind == event.Never
	}
	return behind == event.Never || now-behind < r.cfg.Lag/2
}

// ordered is every replica in node order.
func (r *Replica) ordered() []event.NodeID {
	nodes := slices.Clone(r.a.Replicas)
	slices.Sort(nodes)
	return nodes
}
