package replica

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// Assign applies a committed assignment and this incarnation's broker epoch. It returns false for a stale or repeated
// assignment. Follower progress is kept only within one leader epoch.
//
// After a restart, brokerEpoch must be higher than before, and a must be no older than any assignment applied before.
// The replica could otherwise follow a deposed leader, and truncate committed records.
//
// Assign panics if TP has changed, or the leader has without a new LeaderEpoch. On the leader, it also panics if the
// ISR is empty, the Replicas lack the leader or a member of the ISR, or Limits.MinInsyncReplicas is not positive.
func (r *Replica) Assign(now event.Time, a event.Assignment, brokerEpoch int64) bool {
	if r.assignment.PartitionEpoch >= 0 && a.TP != r.assignment.TP {
		invariant.Violated("R-13: the replica of %s is given an assignment of %s: route it by its TP",
			r.assignment.TP, a.TP)
	}
	if r.role == Follower {
		r.checkGrowth() // A new role would adopt the records.
	}
	if a.UncleanEpoch > r.assignment.LeaderEpoch { // The election has decided which log continues.
		r.fatal = false
	}
	if r.fatal || a.LeaderEpoch < r.assignment.LeaderEpoch || a.PartitionEpoch < r.assignment.PartitionEpoch {
		return false
	}
	r.checkAssignment(&a)
	r.reviewConfirmation(&a)
	sameEpoch := a.LeaderEpoch == r.assignment.LeaderEpoch
	if sameEpoch && a.PartitionEpoch == r.assignment.PartitionEpoch && r.role != Offline {
		if mutant.Enabled(mutant.StaleLimits) {
			return false
		}
		// Configuration changes do not bump any epoch.
		r.assignment.Limits = a.Limits
		r.assignment.Name = a.Name
		r.assignment.Slow = slices.Clone(a.Slow)
		r.advanceHW()
		return false
	}
	if sameEpoch && brokerEpoch == r.brokerEpoch && r.role == r.roleIn(a) {
		r.updateAssignment(now, a)
		return true
	}
	predecessor := r.assignment.Leader
	r.brokerEpoch = brokerEpoch
	r.assignment = cloneAssignment(a)
	switch r.roleIn(a) {
	case Leader:
		r.inheritAcks(predecessor)
		r.becomeLeader(now)
	case Follower:
		r.becomeFollower(now)
	default:
		r.transitionTo(now, Offline, "not among the replicas")
	}
	r.checkInvariants()
	return true
}

// checkAssignment verifies R-10. Each omission would let a leader commit on too few disks, or never.
func (r *Replica) checkAssignment(a *event.Assignment) {
	isUnassigned := func(n event.NodeID) bool { return !slices.Contains(a.Replicas, n) }
	switch old := &r.assignment; {
	case a.LeaderEpoch == old.LeaderEpoch && min(a.Leader, old.Leader) >= 0 && a.Leader != old.Leader:
		invariant.Violated("R-10: Assignment.LeaderEpoch is still %d, but the leader changes from %d to %d: raise it "+
			"at each election", a.LeaderEpoch, old.Leader, a.Leader)
	case r.roleIn(*a) != Leader: // Only a leader uses the other fields. A future replica may see an empty ISR.
	case len(a.ISR) == 0:
		invariant.Violated("R-10: Assignment.ISR is empty: list the replicas that have all committed records")
	case isUnassigned(a.Leader) || slices.ContainsFunc(a.ISR, isUnassigned):
		invariant.Violated("R-10: Assignment.Replicas is %v: include the leader %d and the ISR %v",
			a.Replicas, a.Leader, a.ISR)
	case a.Limits.MinInsyncReplicas < 1:
		invariant.Violated("R-10: Assignment.Limits.MinInsyncReplicas is %d: set it to the number of disks that "+
			"a commit needs, such as 2 of 3", a.Limits.MinInsyncReplicas)
	}
}

// roleIn returns the role that a assigns to this broker.
func (r *Replica) roleIn(a event.Assignment) Role {
	switch {
	case a.Leader == r.cfg.Self && !a.IsFuture:
		return Leader
	case slices.Contains(a.Replicas, r.cfg.Self):
		return Follower
	}
	return Offline
}

// transitionTo is the only function that changes the role. It resets all per-role state, even if the leader stays the
// same, so skipping a leader epoch is safe.
func (r *Replica) transitionTo(now event.Time, role Role, reason string) {
	r.role, r.since, r.reason = role, now, reason
	r.epochStart, r.knownEnd = 0, r.log.End()
	r.offerRefused = false
	r.awaitsFollowers = false
	r.lag.reset()
	r.pendingISR.reset()
	r.handover = handover{}
	r.leaderBrokerEpoch, r.leaderRestarted = -1, false
	r.askedEpoch, r.dueLogStart = -1, 0
	if mutant.Enabled(mutant.ReplicaOldReports) {
		return
	}
	r.peers = r.peers[:0]
}

// becomeLeader starts leading, unless the epoch predates this incarnation. In that case followers may have
// records of the epoch that this log has lost, and their offsets would be reused.
func (r *Replica) becomeLeader(now event.Time) {
	if old := r.log.LastEpoch(); r.assignment.LeaderEpoch <= old {
		r.transitionTo(now, Offline, fmt.Sprintf("leader epoch %d is not newer than epoch %d of the log",
			r.assignment.LeaderEpoch, old))
		return
	}
	granted := r.assignment.LeaderBrokerEpoch == r.brokerEpoch
	if mutant.Enabled(mutant.ReplicaOldGrant) {
		granted = true
	}
	if !granted {
		r.transitionTo(now, Offline,
			fmt.Sprintf("leader epoch %d was granted to broker epoch %d, but the current broker epoch is %d",
				r.assignment.LeaderEpoch, r.assignment.LeaderBrokerEpoch, r.brokerEpoch))
		return
	}
	r.transitionTo(now, Leader, "elected")
	// A follower's high watermark can be ahead of its flush. After an unclean election this replica is the whole ISR,
	// so a power loss would remove those records after consumers had read them.
	if r.assignment.Recovering {
		r.hw = min(r.hw, max(r.log.Flushed(), r.log.Start()))
	}
	r.epochStart = r.log.End()
	r.reconcilePeers()
	r.awaitsFollowers, r.restarted = r.unconfirmed, false
	r.confirmByFollowers()
	r.applyAssignedHandover(now)
	r.advanceHW()
}

// becomeFollower starts following without truncating. The first fetch carries the log's last epoch, and the leader
// responds with the point of divergence, if any (KIP-101).
func (r *Replica) becomeFollower(now event.Time) {
	r.transitionTo(now, Follower, "following")
	if r.assignment.Leader < 0 {
		r.reason = "no leader"
	}
}

// cloneAssignment returns a copy of a that shares no slices with it.
func cloneAssignment(a event.Assignment) event.Assignment {
	a.Replicas = slices.Clone(a.Replicas)
	a.ISR = slices.Clone(a.ISR)
	a.ELR = slices.Clone(a.ELR)
	a.Adding = slices.Clone(a.Adding)
	a.Removing = slices.Clone(a.Removing)
	a.Slow = slices.Clone(a.Slow)
	return a
}
