package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// A disk that is restored from a snapshot looks intact, but lacks records that its broker has acknowledged. Only the
// other replicas can reveal that. With Config.DetectsRollback, three rules apply:
//
//  1. The log that a process finds at its start is unconfirmed, until the replica has left the ISR and the ELR or has
//     caught up with a leader. A leader with an unconfirmed log serves no client until it has compared that log with
//     those of the other replicas, or MaxComparisonTime has passed.
//  2. A leader does not truncate a follower that is ahead: one that has all committed records of the leader, and may
//     have more or has deleted more. It asks the controller to elect that follower instead.
//  3. A leader removes a follower from the ISR and the ELR as soon as it sees that it lacks committed records.

// MaxComparisonTime is how long a leader with an unconfirmed log waits for replicas that do not fetch. It covers
// brokers that start together, and is short enough for a partition to stay available if one of them does not return.
const MaxComparisonTime = 3 * event.Second

// maxYieldAttempts limits the proposals to elect one follower in a leader epoch. The controller refuses a follower that
// it has fenced, and the leader serves no client while it tries.
const maxYieldAttempts = 16

// maxUndecidedFetches limits how often, in a leader epoch, the leader asks one follower for more about its log. A
// follower of an earlier release ignores that, and could then not rejoin the ISR of an idle partition.
const maxUndecidedFetches = 500

// comparison is what the leader has learned from comparing a follower's log with its own.
type comparison struct {
	done bool // The follower is not ahead.
	// ahead is set while the leader tries to have the follower elected, in the incarnation brokerEpoch.
	ahead       bool
	brokerEpoch int64
	proven      bool // The follower knows that records which the leader lacks are committed.
	attempts    int
	undecided   int // fetches with that standing
	// incomplete is set while a member of the ISR or the ELR lacks committed records.
	incomplete bool
}

// SetUnconfirmed records that the log may lack committed records, because it dates from before this process. Call it
// before the first Assign.
func (r *Replica) SetUnconfirmed() {
	if mutant.Enabled(mutant.RestartedLogTrusted) {
		return
	}
	r.unconfirmed, r.restarted, r.wasInSync = r.cfg.DetectsRollback, r.cfg.DetectsRollback, false
}

// IsUnconfirmed reports whether no other replica has shown yet that this log has all committed records.
func (r *Replica) IsUnconfirmed() bool { return r.unconfirmed }

// IsComparing reports whether this replica leads, but must serve no client because another may have more committed
// records. It still serves its followers.
func (r *Replica) IsComparing() bool {
	if r.role != Leader {
		return false
	}
	return r.awaitsFollowers || r.isYielding() || slices.ContainsFunc(r.peers, func(p peer) bool { return p.log.ahead })
}

// isYielding reports whether the proposal in flight asks for the election of a follower.
func (r *Replica) isYielding() bool { return r.pendingISR.inFlight && r.pendingISR.p.Successor != nil }

// ComparisonDeadline returns when to call ExpireComparison, or event.Never.
func (r *Replica) ComparisonDeadline() event.Time {
	if !r.awaitsFollowers {
		return event.Never
	}
	return r.since + MaxComparisonTime
}

// ExpireComparison lets the leader serve clients if it has waited for MaxComparisonTime, and reports whether the wait
// has ended. The log stays unconfirmed, so the leader still yields to a follower that arrives later.
func (r *Replica) ExpireComparison(now event.Time) (expired bool) {
	if now < r.ComparisonDeadline() {
		return false
	}
	r.awaitsFollowers = false
	r.confirmByFollowers()
	r.advanceHW()
	return true
}

// reviewConfirmation must be called before a replaces the assignment.
func (r *Replica) reviewConfirmation(a *event.Assignment) {
	old := &r.assignment
	if !r.wasInSync && !r.unconfirmed && old.LeaderEpoch >= 0 && slices.Contains(old.ISR, r.cfg.Self) {
		r.wasInSync, r.inSyncSince = true, old.LeaderEpoch
	}
	electable := slices.Contains(a.ISR, r.cfg.Self) || slices.Contains(a.ELR, r.cfg.Self)
	wasOutside := old.LeaderEpoch >= 0 && !old.IsFuture && !r.inISROrELR() && !slices.Contains(old.Adding, r.cfg.Self)
	isReadmitted := r.role == Follower && a.LeaderEpoch == old.LeaderEpoch &&
		!slices.Contains(old.ISR, r.cfg.Self) && slices.Contains(a.ISR, r.cfg.Self)
	switch {
	case !electable || a.IsFuture: // It becomes electable again only with all committed records.
		r.unconfirmed = false
	case isReadmitted:
		r.unconfirmed = false
	case wasOutside && a.Leader == r.cfg.Self && a.UncleanEpoch <= old.LeaderEpoch:
		// A leader has yielded to this replica, which is ahead of that leader but perhaps not of all others.
		r.SetUnconfirmed()
	}
}

// confirmByLeader confirms the log of a follower that has all committed records. A new leader's high watermark can be
// stale, but a record of its epoch follows everything that earlier leaders have committed.
func (r *Replica) confirmByLeader(leaderHW int64) {
	r.restarted = false
	if r.log.LastEpoch() == r.assignment.LeaderEpoch && r.log.End() >= leaderHW {
		r.unconfirmed = false
	}
}

// ConfirmsFollower reports whether the leader must set Complete in its response to a follower whose log matches. On an
// idle partition, the follower has no other sign of that, and would wait for the other replicas after a failover.
func (r *Replica) ConfirmsFollower(f *event.ReplicaState) bool {
	return f.Restarted && r.role == Leader && !r.unconfirmed && r.epochStart <= r.hw && r.hw <= f.Offset
}

// confirmByFollowers confirms the log of a leader once no replica that is sure to have all committed records can be
// ahead of it. If no other replica is electable, the leader needs to hear from all of them.
func (r *Replica) confirmByFollowers() {
	if !r.unconfirmed || r.role != Leader {
		return
	}
	a := &r.assignment
	hasElectable := slices.ContainsFunc(r.peers, func(p peer) bool { return r.isElectable(p.node) })
	isAwaited := func(p peer) bool {
		mayBeAhead := !hasElectable && !a.Recovering && !p.isFuture() && !slices.Contains(a.Adding, p.node)
		mayBeAhead = mayBeAhead || p.log.undecided > 0 && r.awaitsFollowers
		return p.log.ahead || !p.log.done && (r.isElectable(p.node) || mayBeAhead)
	}
	// Once the leader has committed records of its own, no other log can replace it.
	if r.hw > r.epochStart || !slices.ContainsFunc(r.peers, isAwaited) {
		r.unconfirmed = false
		r.awaitsFollowers = false
	}
}

func (r *Replica) isElectable(n event.NodeID) bool {
	return slices.Contains(r.assignment.ISR, n) || slices.Contains(r.assignment.ELR, n)
}

// compareLog records how the log of follower p compares with the leader's. It reports whether the follower may be
// ahead, and must keep its records.
func (r *Replica) compareLog(p *peer, f *FetchState) bool {
	if !r.cfg.DetectsRollback || p.isFuture() {
		return false
	}
	s := r.standingOf(p, f)
	if mutant.Enabled(mutant.LeaderTruncatesFollowerAhead) {
		s = notAhead
	}
	keeps := false
	if s == undecided && p.log.undecided < maxUndecidedFetches {
		keeps = true
		p.log.undecided++
	}
	if mutant.Enabled(mutant.UndecidedFollowerTruncated) {
		keeps = false
	}
	p.log.ahead = s >= ahead && (p.log.attempts < maxYieldAttempts || r.isYielding())
	keeps = keeps || p.log.ahead
	// A follower that has deleted more may be ahead once it has copied the leader's last records.
	catchesUp := r.hasDeletedMore(f) && f.Flushed < r.log.End()
	p.log.proven, p.log.brokerEpoch, p.log.done = s == provenAhead, f.BrokerEpoch, !keeps && !catchesUp
	if r.unconfirmed {
		r.confirmByFollowers()
		r.advanceHW()
	}
	return keeps
}

// proposeYielding makes the pending proposal one to elect a follower that is ahead, and reports whether there is one.
// A follower that is not electable comes last, because one that is may be ahead of it too.
func (r *Replica) proposeYielding() bool {
	prefersElectable := slices.ContainsFunc(r.peers, func(p peer) bool {
		return r.isElectable(p.node) && (p.log.ahead || r.awaitsFollowers && !p.log.done)
	})
	for i := range r.peers {
		p := &r.peers[i]
		if p.log.ahead && p.log.attempts == maxYieldAttempts {
			p.log.ahead = false
			r.advanceHW()
		}
		if !p.log.ahead || prefersElectable && !r.isElectable(p.node) {
			continue
		}
		if !p.log.proven && r.log.End() > r.epochStart {
			invariant.Violated("R-12: the leader of %s yields without a proof, but has appended up to offset %d",
				r.assignment.TP, r.log.End())
		}
		p.log.attempts++
		r.draftProposal(func(q *peer) bool { return q == nil || slices.Contains(r.assignment.ISR, q.node) })
		r.pendingISR.p.Successor = &event.ISRMember{Node: p.node, BrokerEpoch: p.log.brokerEpoch}
		r.pendingISR.inFlight = true
		return true
	}
	return false
}

// checkComplete must be called with each fetch of p that matches the leader's log, before its progress is recorded. An
// electable replica has flushed all committed records, so one that begins with fewer has lost some.
func (r *Replica) checkComplete(p *peer, f *FetchState) {
	if mutant.Enabled(mutant.IncompleteFollowerStays) {
		return
	}
	switch {
	case f.Flushed >= r.hw:
		p.log.incomplete = false
	case !p.matched && f.Offset < r.hw && r.cfg.DetectsRollback && r.isElectable(p.node):
		p.log.incomplete = true
	}
}

// incompleteFollowers returns the members of the ISR and the ELR that lack committed records.
func (r *Replica) incompleteFollowers() (nodes []event.NodeID) {
	for i := range r.peers {
		if p := &r.peers[i]; p.log.incomplete && r.isElectable(p.node) {
			nodes = append(nodes, p.node)
		}
	}
	return nodes
}

// Rollback is what a leader knows about the loss of records on its own disk, or on that of a follower.
type Rollback uint8

// The results of a comparison.
const (
	NoRollback         Rollback = iota
	LeaderMayBeBehind           // The follower has more records or has deleted more, which a crash can explain too.
	LeaderRolledBack            // The follower has committed records that the leader lacks.
	FollowerRolledBack          // The follower is electable, but lacks committed records.
)

// RollbackOf returns what the leader has learned from the latest fetch of follower n.
func (r *Replica) RollbackOf(n event.NodeID) Rollback {
	switch p := r.peer(n); {
	case p == nil:
	case p.log.ahead && p.log.proven:
		return LeaderRolledBack
	case p.log.ahead:
		return LeaderMayBeBehind
	case p.log.incomplete:
		return FollowerRolledBack
	}
	return NoRollback
}
