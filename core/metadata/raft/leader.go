package raft

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// sendBeginQuorumEpoch announces the leader to voters that have not fetched since the last call. If one of them is in
// a higher epoch, its response forces a new election, which lets it rejoin.
func (r *Raft) sendBeginQuorumEpoch() {
	for i := range r.voters {
		v := &r.voters[i]
		if v.id != r.cfg.Self && !v.fetched {
			r.send(v.id, event.BeginQuorumEpoch{LeaderEpoch: r.hard.Epoch})
		}
		v.fetched = false
	}
	if !r.isOnlyVoter() {
		// An idle voter is contacted within two periods, so it can respond before either side's fetch timeout.
		r.timers.Set(retryTimer, r.now+r.cfg.FetchTimeout/3)
	}
}

// handleFetch responds to a fetch. If the sender's log is a prefix of the leader's, the fetch offset is recorded as
// flushed, and counts toward the high watermark if the sender is a voter.
func (r *Raft) handleFetch(p *event.Packet) {
	f := p.Message.(event.QuorumFetch)
	if f.FetchOffset < 0 {
		r.reject(p, event.CodeOffsetOutOfRange, "negative fetch offset")
		return
	}
	v := r.trackReplica(p.From)
	v.fetched = true
	if !r.retrying {
		r.recordContact(v)
	}
	if r.needsSnapshot(f) {
		a := r.newFetchReply(f)
		a.Snapshot = r.log.Snapshot()
		r.reply(p, a)
		return
	}
	epoch, end := r.endOffsetFor(f.LastFetchedEpoch)
	if f.FetchOffset > 0 && (epoch < f.LastFetchedEpoch || end < f.FetchOffset) {
		a := r.newFetchReply(f)
		a.Diverging, a.DivergingEpoch, a.DivergingEnd = true, epoch, max(end, 0)
		r.reply(p, a)
		return
	}
	v.end = max(v.end, f.FetchOffset)
	if f.FetchOffset >= v.leaderEndAtFetch {
		v.lastCaughtUp = max(v.lastCaughtUp, v.lastFetch)
	}
	v.lastFetch, v.leaderEndAtFetch = r.now, r.log.End()
	if f.FetchOffset >= v.leaderEndAtFetch {
		v.lastCaughtUp = r.now
	}
	r.advanceHW()
	r.reply(p, r.newFetchReply(f))
	r.maybeResign()
}

// trackReplica returns the state of a fetching voter or observer, creating it for a new observer.
func (r *Raft) trackReplica(id event.VoterID) *peer {
	if v := r.voterByID(id); v != nil {
		return v
	}
	return r.trackObserver(id)
}

// newFetchReply fills in the fields common to all fetch responses.
func (r *Raft) newFetchReply(f event.QuorumFetch) event.QuorumFetchReply {
	return event.QuorumFetchReply{
		RequestEpoch: f.CurrentLeaderEpoch, FetchOffset: f.FetchOffset, LastFetchedEpoch: f.LastFetchedEpoch,
		HighWatermark: r.hw, Leader: r.leaderHint(),
	}
}

// handleEpochResponse counts a response to BeginQuorumEpoch as contact if the follower is waiting for its disk, because
// it does not fetch until it has flushed. A follower that is waiting for a fetch response may be unable to reach the
// leader, so only the fetch itself counts.
func (r *Raft) handleEpochResponse(p *event.Packet) {
	v := r.voterByID(p.From)
	switch a := p.Message.(event.QuorumEpochReply); {
	case a.ErrorCode != event.CodeNone:
	case a.Fetching:
		v.lastWaiting = r.now
	default:
		r.recordContact(v)
	}
}

// recordContact implements check-quorum: the leader's fetch timeout restarts each time a majority, including itself,
// has been in contact. A partitioned leader must resign so that its clients look for the new one.
func (r *Raft) recordContact(v *peer) {
	v.contacted, v.lastContact = true, r.now
	counted := 0
	for i := range r.voters {
		// After a pause, a request can be handled before the overdue timer. Contacts from before the pause must not
		// count.
		if p := &r.voters[i]; p.contacted && r.isRecent(p.lastContact) || p.id == r.cfg.Self {
			counted++
		}
	}
	if counted < quorum.Majority(len(r.voters)) || r.resigning || r.isOnlyVoter() {
		return
	}
	for i := range r.voters {
		r.voters[i].contacted = false
	}
	r.timers.Set(fetchTimer, r.now+r.cfg.FetchTimeout)
}

// advanceHW moves the high watermark to the offset that a majority has flushed, provided that covers a record of the
// leader's own epoch. Records of older epochs are only committed indirectly (Raft 5.4.2, figure 8).
func (r *Raft) advanceHW() {
	r.ends = r.ends[:0]
	for i := range r.voters {
		end := r.voters[i].end
		if r.voters[i].id == r.cfg.Self {
			end = r.log.Flushed()
			if mutant.Enabled(mutant.RaftUnflushed) {
				end = r.log.End()
			}
		}
		r.ends = append(r.ends, end)
	}
	if mutant.Enabled(mutant.RaftRemovedCounts) {
		if r.voterByID(r.cfg.Self) == nil {
			slices.Sort(r.ends)
			r.ends[0] = r.log.Flushed()
		}
	}
	hw := quorum.Committed(r.ends)
	inOwnEpoch := hw > r.epochStart
	if mutant.Enabled(mutant.RaftOlderEpoch) {
		inOwnEpoch = true
	}
	if hw > r.hw && inOwnEpoch {
		r.setHW(hw)
	}
}

// setHW sets the high watermark and emits it.
func (r *Raft) setHW(hw int64) {
	if hw < r.hw || hw > r.log.End() || r.role == Leader && hw <= r.epochStart {
		invariant.Violated("E-5: invalid high watermark change from %d to %d as %v, log end offset %d",
			r.hw, hw, r.role, r.log.End())
	}
	r.hw = hw
	r.emit(Output{Kind: HighWatermark, Offset: hw})
	if mutant.Enabled(mutant.RaftVotersOnCommit) {
		if r.votersOffset < hw {
			r.applyVoterSet()
		}
	}
}

// updateLeaderTimers adjusts the timers after a voter change and announces the leader. A sole voter needs no timers.
func (r *Raft) updateLeaderTimers() {
	if r.isOnlyVoter() {
		r.timers.Clear(fetchTimer)
		r.timers.Clear(retryTimer)
		return
	}
	r.timers.SetEarlier(fetchTimer, r.now+r.cfg.FetchTimeout)
	r.sendBeginQuorumEpoch()
}

// maybeResign resigns once the leader's own removal is committed or, after Resign, once another voter has the whole
// log and can win immediately.
func (r *Raft) maybeResign() {
	removed := r.voterByID(r.cfg.Self) == nil && r.votersOffset < r.hw
	has := func(v peer) bool { return v.id != r.cfg.Self && v.end >= r.log.End() }
	if removed || r.resigning && (r.isOnlyVoter() || slices.ContainsFunc(r.voters, has)) {
		r.resign()
	}
}

// resign ends the leadership and sends EndQuorumEpoch, listing the most caught-up successors first.
func (r *Raft) resign() {
	others := slices.DeleteFunc(slices.Clone(r.voters), func(v peer) bool { return v.id == r.cfg.Self })
	slices.SortStableFunc(others, func(v, w peer) int { return cmp.Compare(w.end, v.end) })
	end := event.EndQuorumEpoch{LeaderEpoch: r.hard.Epoch}
	for _, v := range others {
		end.PreferredSuccessors = append(end.PreferredSuccessors, v.id.Node)
	}
	cannotFetch := func(v peer) bool { return v.lastWaiting > v.lastContact }
	unreachable := slices.ContainsFunc(others, cannotFetch)
	r.transitionTo(Resigned, event.NoNode)
	if unreachable {
		// This node could win again, because it sends the vote requests. The other voters must time out first.
		r.timers.Set(electionTimer, r.timers.At(electionTimer)+r.cfg.ElectionTimeout)
	}
	for _, v := range others {
		r.send(v.id, end)
	}
}
