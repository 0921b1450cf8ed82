package raft

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/timer"
)

// ask fetches what follows this log. That acknowledges all of it: so it waits until the log is flushed, and LogMoved comes back
// here.
func (r *Raft) ask() {
	unflushed := r.log.Flushed() < r.log.End()
	if mutant.Enabled(mutant.RaftFetchUnflushed) {
		unflushed = false
	}
	if r.halted || unflushed {
		return
	}
	self, to := r.cfg.Self, r.leader
	if r.hard.Amnesiac {
		self.Directory = event.UUID{} // a voter without memory must not count (E-6)
	}
	if mutant.Enabled(mutant.RaftAmnesiacCounts) {
		self = r.cfg.Self
	}
	if to == event.NoNode {
		to = r.anybody()
	}
	if to == self.Node {
		return // the only voter, which lost its memory: there is nobody to ask
	}
	r.asked = true
	r.timers.Set(retry, r.now+r.cfg.Retry)
	packet := event.Packet{Cluster: r.cfg.Cluster, From: self, To: event.VoterID{Node: to}}
	switch l := r.load; {
	case l.next > l.stored:
		return // Stored goes on
	case l.id.End > 0:
		packet.Message = event.FetchSnapshot{CurrentLeaderEpoch: r.hard.Epoch, Snapshot: l.id, Position: l.stored, MaxBytes: r.cfg.SnapshotPiece}
	default:
		packet.Message = event.QuorumFetch{CurrentLeaderEpoch: r.hard.Epoch, FetchOffset: r.log.End(), LastFetchedEpoch: r.lastEpoch(), HighWatermark: r.hw}
	}
	r.put(Output{Kind: Send, Packet: packet})
}

// Unanswered says that the fetch which is under way will never be answered: its connection has ended. gone: where the leader listened, nobody does.
// A process that has ended need not be waited for like one that is silent; and a leader that has only lost a connection is asked again.
func (r *Raft) Unanswered(now event.Time, gone bool) []Output {
	r.now = now
	switch {
	case r.halted || !r.asked || r.leader == event.NoNode:
	case gone:
		r.timeout(contact)
	default:
		r.ask()
	}
	return r.finish()
}

// anybody is a node that may know who leads: another one each time, for some may be gone.
func (r *Raft) anybody() event.NodeID {
	all := make([]event.NodeID, 0, len(r.voters)+len(r.cfg.Others))
	for _, v := range r.voters {
		all = append(all, v.id.Node)
	}
	for _, n := range r.cfg.Others {
		if !slices.Contains(all, n) {
			all = append(all, n)
		}
	}
	i := r.cfg.Rand.IntN(len(all))
	if all[i] == r.cfg.Self.Node {
		i = (i + 1) % len(all)
	}
	return all[i]
}

// follow takes the sender for the leader of the epoch.
func (r *Raft) follow(p *event.Packet) {
	if r.over {
		r.refuse(p, event.CodeInvalidRequest, "the leader of the epoch resigned")
		return
	}
	if p.From.Node != r.leader {
		r.enter(Follower, p.From.Node)
		r.ask()
	}
	r.renew(p)
}

// renew hears from the leader that it lives.
func (r *Raft) renew(p *event.Packet) {
	if p.From.Node != r.leader {
		r.refuse(p, event.CodeInvalidRequest, "the epoch has another leader")
		return
	}
	r.alive()
	r.acknowledge(p, event.CodeNone)
}

// alive gives the leader another fetch timeout.
func (r *Raft) alive() {
	r.heard = true
	r.timers.Set(contact, r.now+r.cfg.FetchTimeout)
}

// succeed gives up a leader that resigned.
func (r *Raft) succeed(p *event.Packet) {
	if r.leader != event.NoNode && p.From.Node != r.leader {
		r.refuse(p, event.CodeInvalidRequest, "the epoch has another leader")
		return
	}
	r.enter(Unattached, event.NoNode)
	r.acknowledge(p, event.CodeNone)
	if s := p.Message.(event.EndQuorumEpoch).PreferredSuccessors; len(s) > 0 && s[0] == r.cfg.Self.Node && r.stands() {
		r.stand()
	}
}

// take acts on the answer to a fetch. It is about the log as it was when it was asked for: about another one it says nothing,
// and could cut off what was flushed since. Nor can an order to append wait for a hard state: the records are here now.
func (r *Raft) take(p *event.Packet) {
	a := p.Message.(event.QuorumFetchReply)
	if p.From.Node != r.leader || !r.settled() || a.FetchOffset != r.log.End() || a.LastFetchedEpoch != r.lastEpoch() ||
		a.Snapshot.End > 0 && a.Snapshot == r.load.id {
		r.note(p, "too late")
		return
	}
	r.asked, r.load = false, download{} // whatever it says, it is newer than a snapshot that was begun before
	switch {
	case a.ErrorCode == event.CodeNotLeaderOrFollower:
		r.enter(Unattached, event.NoNode) // it resigned, or started again: in this epoch it will not lead any more
		return
	case a.ErrorCode != event.CodeNone:
		r.note(p, "refused")
		return
	}
	r.alive()
	switch {
	case a.Snapshot.End > 0:
		r.download(a.Snapshot)
		return
	case a.Diverging:
		r.diverge(a)
		return
	}
	r.leaderHW = max(r.leaderHW, a.HighWatermark)
	r.learn()
	r.put(Output{Kind: Append, Epoch: r.hard.Epoch})
}

// learn takes over what the leader says is committed, as far as this log reaches. What a snapshot stands for is.
func (r *Raft) learn() {
	if hw := max(min(r.leaderHW, r.log.End()), r.log.Base().End); hw > r.hw {
		r.setHW(hw)
	}
}

// diverge cuts the log to the end, here, of the largest epoch that both logs may share (KIP-595, as KIP-279). Where this log
// knows the leader's epoch, that is the shorter of the two ends; where it does not, its own end of the next lower one, and the
// next fetch compares again. What is known to be committed stays: rather the machine halts (E-7).
func (r *Raft) diverge(a event.QuorumFetchReply) {
	epoch, to := r.endOf(a.DivergingEpoch)
	switch {
	case epoch < 0:
		to = 0
	case epoch == a.DivergingEpoch:
		to = min(to, a.DivergingEnd)
	}
	if to < r.hw {
		r.halt(fmt.Sprintf("refusing to cut the log below its high watermark %d: it ends at %d with epoch %d, and in the log of "+
			"leader %d of epoch %d, epoch %d ends at %d",
			r.hw, r.log.End(), r.lastEpoch(), r.leader, r.hard.Epoch, a.DivergingEpoch, a.DivergingEnd))
		return
	}
	r.put(Output{Kind: Truncate, Offset: to})
}

// halt ends the machine: one of two logs that both count as committed is wrong, and nobody here can tell which.
func (r *Raft) halt(reason string) {
	r.enter(Observer, event.NoNode)
	r.timers = timer.Table{}
	r.halted = true
	r.put(Output{Kind: Halt, Reason: reason})
}
