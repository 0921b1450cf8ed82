package raft

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/timer"
)

// sendFetch requests the next records or snapshot piece. The fetch offset acknowledges the whole log, so nothing is
// sent until the log is flushed; LogChanged then calls sendFetch again.
func (r *Raft) sendFetch() {
	unflushed := r.log.Flushed() < r.log.End()
	if mutant.Enabled(mutant.RaftFetchUnflushed) {
		unflushed = false
	}
	if r.halted || unflushed {
		return
	}
	self, to := r.cfg.Self, r.leader
	if r.hard.Lost {
		self.Directory = event.UUID{} // fetch as an observer, so as not to count toward the majority (E-6)
	}
	if mutant.Enabled(mutant.RaftLostStateCounts) {
		self = r.cfg.Self
	}
	if to == event.NoNode {
		to = r.randomPeer()
	}
	if to == self.Node {
		return // the only voter lost its hard state and has no peer to fetch from
	}
	if !r.fetchInFlight {
		r.requestedAt = r.now
	}
	r.fetchInFlight = true
	r.timers.Set(retryTimer, r.now+r.cfg.Retry)
	packet := event.Packet{Cluster: r.cfg.Cluster, From: self, To: event.VoterID{Node: to}}
	switch l := r.download; {
	case l.next > l.stored:
		return // PieceStored continues the download
	case l.id.End > 0:
		packet.Message = event.FetchSnapshot{
			CurrentLeaderEpoch: r.hard.Epoch, Snapshot: l.id, Position: l.stored, MaxBytes: r.fetchSize.Bytes(),
		}
	default:
		packet.Message = event.QuorumFetch{
			CurrentLeaderEpoch: r.hard.Epoch, FetchOffset: r.log.End(), LastFetchedEpoch: r.lastEpoch(),
			HighWatermark: r.hw, MaxBytes: r.recordBytes(),
		}
	}
	r.emit(Output{Kind: Send, Packet: packet})
}

// FetchFailed reports that the connection of the fetch in flight has closed. If connRefused is set, nothing is
// listening at the leader's address, so the follower acts without waiting for the fetch timeout. Otherwise it
// retries.
func (r *Raft) FetchFailed(now event.Time, connRefused bool) []Output {
	r.now = now
	switch {
	case r.halted || !r.fetchInFlight || r.leader == event.NoNode:
	case connRefused:
		r.handleTimeout(fetchTimer)
	default:
		r.sendFetch()
	}
	return r.finish()
}

// dropSilentLeader handles the fetch timeout of an observer. One that waits for its own disk has not asked the leader
// for anything, and could not look for another. It keeps the leader, to which its broker must still send heartbeats.
func (r *Raft) dropSilentLeader() {
	waitsForDisk := r.log.Flushed() < r.log.End() || !r.hardStateDurable() || r.download.next > r.download.stored
	if mutant.Enabled(mutant.ObserverDropsLeader) {
		waitsForDisk = false
	}
	if !waitsForDisk {
		r.transitionTo(Observer, event.NoNode)
		return
	}
	r.heardFromLeader = false
	r.timers.Set(fetchTimer, r.now+r.cfg.FetchTimeout)
}

// randomPeer picks a node to ask for the current leader. The choice is random because some nodes may be down.
func (r *Raft) randomPeer() event.NodeID {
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

// followLeader accepts the sender as leader of the epoch.
func (r *Raft) followLeader(p *event.Packet) {
	if r.leaderResigned {
		r.reject(p, event.CodeInvalidRequest, "the leader of the epoch resigned")
		return
	}
	if p.From.Node != r.leader {
		r.transitionTo(Follower, p.From.Node)
		r.sendFetch()
	}
	r.confirmLeader(p)
}

// confirmLeader handles BeginQuorumEpoch when the leader is already known. The request arrives on a connection that
// the leader opened, so it does not show that this node can fetch. It counts as contact, on both sides, only while the
// local disk keeps this node from fetching.
func (r *Raft) confirmLeader(p *event.Packet) {
	if p.From.Node != r.leader {
		r.reject(p, event.CodeInvalidRequest, "the epoch has another leader")
		return
	}
	fetching := r.awaitsResponse()
	if mutant.Enabled(mutant.AnnouncementIsContact) {
		fetching = false
	}
	if !fetching {
		r.resetFetchTimeout()
	}
	r.reply(p, event.QuorumEpochReply{RequestEpoch: r.hard.Epoch, Fetching: fetching, Leader: r.leaderHint()})
}

// resetFetchTimeout records contact with the leader.
func (r *Raft) resetFetchTimeout() {
	r.heardFromLeader = true
	r.timers.Set(fetchTimer, r.now+r.cfg.FetchTimeout)
}

// handleEndQuorumEpoch drops a leader that resigned. The first preferred successor starts a pre-vote immediately.
func (r *Raft) handleEndQuorumEpoch(p *event.Packet) {
	if r.leader != event.NoNode && p.From.Node != r.leader {
		r.reject(p, event.CodeInvalidRequest, "the epoch has another leader")
		return
	}
	r.transitionTo(Unattached, event.NoNode)
	r.sendEpochReply(p, event.CodeNone)
	if s := p.Message.(event.EndQuorumEpoch).PreferredSuccessors; len(s) > 0 && s[0] == r.cfg.Self.Node &&
		r.isElectable() {
		r.startPreVote()
	}
}

// handleFetchResponse appends, truncates or starts a snapshot download. It ignores the response if the log has
// changed since the fetch, because it could truncate records flushed since then. It also ignores it while the hard
// state is not durable: an Append output cannot be held, as the caller only has the records during this input.
func (r *Raft) handleFetchResponse(p *event.Packet) {
	a := p.Message.(event.QuorumFetchReply)
	if p.From.Node != r.leader || !r.hardStateDurable() || a.FetchOffset != r.log.End() ||
		a.LastFetchedEpoch != r.lastEpoch() || a.Snapshot.End > 0 && a.Snapshot == r.download.id {
		r.traceRejection(p, "stale message")
		return
	}
	r.fetchInFlight, r.download = false, download{} // this response supersedes any download
	switch {
	case a.ErrorCode == event.CodeNotLeaderOrFollower:
		r.transitionTo(Unattached, event.NoNode) // the leader resigned or restarted
		return
	case a.ErrorCode != event.CodeNone:
		r.traceRejection(p, "error response")
		return
	}
	r.resetFetchTimeout()
	switch {
	case a.Snapshot.End > 0:
		r.startDownload(a.Snapshot)
		return
	case a.Diverging:
		r.truncateDiverged(a)
		return
	}
	r.fetchSize.OnResponse(r.now-r.requestedAt, r.cfg.Retry)
	r.leaderHW = max(r.leaderHW, a.HighWatermark)
	r.updateFollowerHW()
	r.emit(Output{Kind: Append, Epoch: r.hard.Epoch})
}

// updateFollowerHW adopts the leader's high watermark, capped at the local log end. Records covered by a snapshot are
// always committed.
func (r *Raft) updateFollowerHW() {
	if hw := max(min(r.leaderHW, r.log.End()), r.log.Base().End); hw > r.hw {
		r.setHW(hw)
	}
	r.confirmLog()
}

// truncateDiverged implements follower truncation for the metadata log (KIP-595, as in KIP-279). If the local log has
// the diverging epoch, it truncates to the smaller of the two epoch ends. Otherwise it truncates to the end of its
// next lower epoch, and the next fetch compares again. It halts rather than truncate committed records (E-7).
func (r *Raft) truncateDiverged(a event.QuorumFetchReply) {
	epoch, to := r.endOffsetFor(a.DivergingEpoch)
	switch {
	case epoch < 0:
		to = 0
	case epoch == a.DivergingEpoch:
		to = min(to, a.DivergingEnd)
	}
	if to < r.hw {
		r.halt(fmt.Sprintf("cannot truncate the log below its high watermark %d: the local log ends at offset %d in "+
			"epoch %d, but leader %d (epoch %d) reports that epoch %d ends at offset %d",
			r.hw, r.log.End(), r.lastEpoch(), r.leader, r.hard.Epoch, a.DivergingEpoch, a.DivergingEnd))
		return
	}
	r.emit(Output{Kind: Truncate, Offset: to})
}

// halt stops the state machine permanently. Two logs disagree on committed records, and it cannot know which is
// right.
func (r *Raft) halt(reason string) {
	r.transitionTo(Observer, event.NoNode)
	r.timers = timer.Table{}
	r.halted = true
	r.emit(Output{Kind: Halt, Reason: reason})
}
