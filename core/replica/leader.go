package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// FetchState is the state that a follower sends with each fetch. It also acknowledges the flushed records.
type FetchState struct {
	Node        event.NodeID
	BrokerEpoch int64 // the follower's broker epoch
	event.ReplicaState
}

// FetchResponse is the leader's response to a FetchState.
type FetchResponse struct {
	LeaderBrokerEpoch int64
	event.ReplicaResponse
}

// peer is a follower's progress in the current leader epoch.
type peer struct {
	node        event.NodeID
	brokerEpoch int64 // highest seen; -1 before its first fetch in this epoch
	matched     bool  // its log is a prefix of this one
	flushed     int64
	logStart    int64
	full        bool       // its disk was full at its latest fetch
	rejectedAt  event.Time // when the controller last rejected it as an ISR member
	rejected    bool
	// notAddedAt is the partition epoch that ended the last failed proposal to add it, or 0. silent is set until it
	// fetches again after that: a dead follower of an idle partition looks caught up forever.
	notAddedAt int32
	silent     bool

	activity    activity
	join        joinAttempt
	joinBackoff joinBackoff
	log         comparison
}

// OnFollowerFetch validates a fetch, checks for log divergence and records the follower's progress. If Code is
// CodeNone and Diverging is false, the caller attaches the batches from Offset on, which need not be flushed yet.
//
// If the response would bring neither a batch nor a high watermark above the fetch's own, the caller should hold the
// fetch: drop the response, and call OnFollowerFetch again once either has advanced or a timeout has passed.
func (r *Replica) OnFollowerFetch(f FetchState) FetchResponse {
	r.checkGrowth()
	resp := FetchResponse{LeaderBrokerEpoch: r.brokerEpoch, ReplicaResponse: event.ReplicaResponse{
		TP: f.TP, LeaderEpoch: r.assignment.LeaderEpoch, Offset: f.Offset, LastEpoch: f.LastEpoch,
		LogStart: r.log.Start(), HighWatermark: r.hw,
	}}
	p := r.peer(f.Node)
	switch code := r.CheckEpoch(f.LeaderEpoch); {
	case code != event.CodeNone:
		resp.Code = code
	case f.TP != r.assignment.TP:
		resp.Code = event.CodeUnknownTopicOrPartition
	case p == nil:
		resp.Code = event.CodeNotLeaderOrFollower
	case f.BrokerEpoch < p.brokerEpoch:
		resp.Code = event.CodeStaleBrokerEpoch
	case f.Flushed > f.Offset || f.LogStart > f.Offset || (f.LastEpoch < 0 && f.Offset != f.LogStart):
		resp.Code = event.CodeInvalidRequest
	}
	if resp.Code != event.CodeNone {
		return resp
	}
	if r.compareLog(p, &f) {
		resp.Code = event.CodeOffsetNotAvailable
		if !p.log.ahead || f.LogStart < r.log.Start() { // See prepareComparison.
			resp.Diverging = true
			named, _ := r.namedEpoch(&f)
			resp.DivergingEpoch, resp.DivergingEnd = r.epochEnd(named)
		}
		return resp
	}
	if f.Offset < r.log.Start() || r.mayHaveDeletedOtherRecords(p, f) {
		resp.Code = event.CodeOffsetOutOfRange
		return resp
	}
	if f.LastEpoch >= 0 {
		epoch, end := r.EndOffsetFor(f.LastEpoch)
		switch {
		case epoch < 0 && f.Offset == r.log.Start():
			// The logs do not overlap and cannot be compared, so the follower must reset to the log start offset.
			resp.Code = event.CodeOffsetOutOfRange
			return resp
		case epoch < 0:
			end = r.log.Start()
		}
		if epoch < f.LastEpoch || end < f.Offset {
			resp.Diverging, resp.DivergingEpoch, resp.DivergingEnd = true, epoch, end
			if mutant.Enabled(mutant.ReplicaDivergingCounts) {
				r.recordProgress(p, f)
			}
			return resp
		}
	}
	if f.Offset > r.log.End() {
		resp.Code = event.CodeOffsetOutOfRange
		return resp
	}
	r.recordProgress(p, f)
	resp.HighWatermark, resp.Complete = r.hw, r.ConfirmsFollower(&f.ReplicaState)
	return resp
}

// mayHaveDeletedOtherRecords reports whether the follower's log is empty, and what it deleted may be records that an
// unclean election has replaced. An empty log has no epoch to compare. If it were accepted, the follower would join the
// ISR without this log's records below its offset, and with the producer state of the replaced ones.
// At the log start offset, only the follower knows whether it has restarted its log there; see MayHaveStaleState.
func (r *Replica) mayHaveDeletedOtherRecords(p *peer, f FetchState) bool {
	electable := slices.Contains(r.assignment.ISR, p.node) || slices.Contains(r.assignment.ELR, p.node)
	mayBeStale := r.assignment.Recovering && !electable || p.isFuture()
	return mayBeStale && !p.matched && f.LastEpoch < 0 && f.Offset > r.log.Start()
}

// recordProgress records the offsets of a follower whose log matches, and advances the high watermark.
func (r *Replica) recordProgress(p *peer, f FetchState) {
	if mutant.Enabled(mutant.ReplicaOldIncarnation) {
		p.brokerEpoch = max(p.brokerEpoch, f.BrokerEpoch)
	}
	if f.BrokerEpoch > p.brokerEpoch { // the follower restarted, so its earlier progress no longer counts
		*p = peer{node: p.node, brokerEpoch: f.BrokerEpoch, joinBackoff: p.joinBackoff, log: p.log}
	}
	r.checkComplete(p, &f)
	if mutant.Enabled(mutant.ReplicaUnflushed) {
		f.Flushed = f.Offset
	}
	p.matched, p.silent = true, false
	p.full = f.Space != event.SpaceAmple
	// Fetches may be reordered, so the one with the highest flushed offset counts. Its log start offset may be lower
	// than an earlier one, because a follower that restarts its log inside a batch copies that batch whole.
	switch {
	case f.Flushed > p.flushed:
		p.flushed = f.Flushed
		p.logStart = f.LogStart
	case f.Flushed == p.flushed:
		p.logStart = max(p.logStart, f.LogStart)
	}
	r.advanceHW()
}

// FollowerMatches reports whether the log below offset to is committed, and follower n has reported it as flushed
// under brokerEpoch.
func (r *Replica) FollowerMatches(n event.NodeID, brokerEpoch, to int64) bool {
	p := r.peer(n)
	return r.role == Leader && p != nil && p.matched && p.brokerEpoch == brokerEpoch && to <= min(p.flushed, r.hw)
}

// MaxFollowerLag returns the number of records that the slowest follower has not flushed. It ignores followers whose
// log has not matched in this epoch.
func (r *Replica) MaxFollowerLag() (records int64) {
	for i := range r.peers {
		if p := &r.peers[i]; p.matched && !p.isFuture() {
			records = max(records, r.log.End()-max(p.flushed, r.log.Start()))
		}
	}
	return records
}

// LaggingFollowers returns the followers that must advance before they can join the ISR.
func (r *Replica) LaggingFollowers(now event.Time) (followers []event.FollowerOffset) {
	for i := range r.peers {
		switch p := &r.peers[i]; {
		case slices.Contains(r.assignment.ISR, p.node), p.isFuture():
		case !p.matched:
			followers = append(followers, event.FollowerOffset{Node: p.node, Flushed: -1})
		case p.silent || p.flushed < r.log.Flushed() || p.logStart < r.log.Start():
			far := r.lag.behindSince(p.flushed) <= now-r.cfg.Lag/2
			followers = append(followers, event.FollowerOffset{Node: p.node, Flushed: p.flushed, FarBehind: far})
		}
	}
	return followers
}

// OnAppended must be called after the leader appends. It records the time for measuring follower lag.
func (r *Replica) OnAppended(now event.Time) {
	if r.role != Leader {
		invariant.Violated("R-3: append in role %s", r.role)
	}
	if r.IsComparing() {
		invariant.Violated("R-12: the leader of %s appends while it compares its log", r.assignment.TP)
	}
	if r.log.LastEpoch() != r.assignment.LeaderEpoch {
		invariant.Violated("R-3: leader of epoch %d appended with epoch %d",
			r.assignment.LeaderEpoch, r.log.LastEpoch())
	}
	r.knownEnd = r.log.End()
	if len(r.peers) > 0 {
		r.lag.recordAppend(now, r.log.End(), r.cfg.Lag)
	}
}

// OnFlushed must be called when the log's flushed offset advances.
func (r *Replica) OnFlushed() { r.advanceHW() }

// reconcilePeers updates the follower table to match the assignment, keeping the progress of remaining followers.
func (r *Replica) reconcilePeers() {
	ids := slices.Clip(r.assignment.Replicas)
	for _, f := range r.assignment.Futures {
		ids = append(ids, futureID(f.Node))
	}
	r.peers = slices.DeleteFunc(r.peers, func(p peer) bool { return !slices.Contains(ids, p.node) })
	if len(r.peers) == 0 { // Without followers, OnAppended has had nothing to record.
		r.knownEnd = r.log.End()
	}
	for _, n := range ids {
		if n != r.cfg.Self && r.peer(n) == nil {
			r.peers = append(r.peers, peer{node: n, brokerEpoch: -1})
		}
	}
	slices.SortFunc(r.peers, func(p, q peer) int { return int(p.node) - int(q.node) })
}

// peer returns the state of follower n, or nil.
func (r *Replica) peer(n event.NodeID) *peer {
	for i := range r.peers {
		if r.peers[i].node == n {
			return &r.peers[i]
		}
	}
	return nil
}
