package raft

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// VotersChanged sets the voter set in effect: that of the latest voters record in the log, committed or not, or else
// in the snapshot. offset is that record's offset. If there is no such record, voters is nil, offset is -1, and the
// bootstrap voters apply.
//
// Call it after New for the voters of the snapshot, and then for each later voters record in order. Call it again
// whenever such a record is appended or truncated, and after Install, before LogChanged or any other input. Raft halts
// if a voter has no Directory, or two have the same Node.
func (r *Raft) VotersChanged(now event.Time, offset int64, voters []event.VoterID) []Output {
	r.now = now
	if r.halted {
		return r.finish()
	}
	if voters == nil {
		voters = r.cfg.Voters
	}
	if err := validateVoters("the voters record", voters); err != nil { // It may come from a peer, so do not panic.
		r.halt(err.Error())
		return r.finish()
	}
	switch {
	case offset > r.votersOffset:
		r.prevVoterIDs = r.voterIDs
	case offset < r.votersOffset:
		r.prevVoterIDs = nil // truncated; the previous record is committed (E-11)
	}
	r.votersOffset, r.voterIDs = offset, slices.Clone(voters)
	if mutant.Enabled(mutant.RaftVotersOnCommit) {
		if offset >= r.hw {
			return r.finish()
		}
	}
	r.applyVoterSet()
	return r.finish()
}

// applyVoterSet rebuilds the voter table from voterIDs, keeping the tracked state of known replicas.
func (r *Raft) applyVoterSet() {
	known := slices.Concat(r.voters, r.observers)
	r.voters, r.observers = make([]peer, 0, len(r.voterIDs)), nil
	for _, id := range r.voterIDs {
		if p := findPeer(known, id); p != nil {
			r.voters = append(r.voters, *p)
		} else {
			r.voters = append(r.voters, newPeer(id))
		}
	}
	if r.role == Leader {
		for _, p := range known {
			if r.voterByID(p.id) == nil {
				r.observers = append(r.observers, p)
			}
		}
		r.updateLeaderTimers()
		return
	}
	r.reconcileObserverRole()
	if r.role == Unattached || r.role == Voted { // at startup
		r.timers.Set(electionTimer, r.now+r.randomElectionTimeout())
		r.maybeSkipElectionWait()
	}
}

// AddVoter asks the leader to promote an observer to voter. If reason is empty, the outputs append a voters record,
// and the change is complete once the high watermark passes it. Otherwise nothing changed, and code and reason
// explain why. A refusal is normal until the observer has caught up and the previous change is committed, so retry.
//
// To replace a voter's disk, start the node with a new Directory, remove the old VoterID, and then add the new one.
func (r *Raft) AddVoter(now event.Time, id event.VoterID) (outputs []Output, code event.Code, reason string) {
	r.now = now
	code, reason = r.checkAddition(id)
	if reason == "" {
		r.appendVoters(r.votersWith(id))
	}
	return r.finish(), code, reason
}

func (r *Raft) checkAddition(id event.VoterID) (code event.Code, reason string) {
	other, o := r.voterByNode(id.Node), findPeer(r.observers, id)
	switch {
	case r.role != Leader:
	case id.IsZero():
		return event.CodeInvalidVoterKey,
			"the new voter's directory ID is required: DescribeQuorum lists it among the observers"
	case other != nil && other.id == id:
		return event.CodeDuplicateVoter, fmt.Sprintf("node %d is already a voter", id.Node)
	case other != nil:
		return event.CodeDuplicateVoter, fmt.Sprintf(
			"node %d is already a voter with directory %v: remove that voter first", id.Node, other.id.Directory)
	case o == nil || !r.isRecent(o.lastCaughtUp) || !r.isRecent(o.lastContact): // a held fetch may predate a pause
		return event.CodeRequestTimedOut,
			fmt.Sprintf("node %d has not recently caught up with the metadata log: start it with this directory and "+
				"retry once it has caught up", id.Node)
	}
	return r.checkNewVoters(r.votersWith(id))
}

// RemoveVoter asks the leader to demote a voter to observer. A leader that removes itself resigns once the change is
// committed. The results are as for AddVoter.
func (r *Raft) RemoveVoter(now event.Time, id event.VoterID) (outputs []Output, code event.Code, reason string) {
	r.now = now
	code, reason = r.checkRemoval(id)
	if reason == "" {
		r.appendVoters(r.votersWithout(id))
	}
	return r.finish(), code, reason
}

func (r *Raft) checkRemoval(id event.VoterID) (code event.Code, reason string) {
	switch {
	case r.role != Leader:
	case r.voterByID(id) == nil:
		return event.CodeVoterNotFound, fmt.Sprintf(
			"node %d with directory %v is not a voter: DescribeQuorum lists the current voters", id.Node, id.Directory)
	case len(r.voters) == 1:
		return event.CodeInvalidRequest, fmt.Sprintf("node %d is the only voter: add another one first",
			id.Node)
	}
	return r.checkNewVoters(r.votersWithout(id))
}

// AcceptsVoterChange reports whether AddVoter, or else RemoveVoter, would succeed. It changes nothing.
func (r *Raft) AcceptsVoterChange(now event.Time, id event.VoterID, add bool) bool {
	trial := *r
	trial.now = now
	check := trial.checkRemoval
	if add {
		check = trial.checkAddition
	}
	_, reason := check(id)
	return reason == ""
}

func (r *Raft) votersWith(id event.VoterID) []event.VoterID {
	return append(slices.Clone(r.voterIDs), id)
}

func (r *Raft) votersWithout(id event.VoterID) []event.VoterID {
	return slices.DeleteFunc(slices.Clone(r.voterIDs), func(v event.VoterID) bool { return v == id })
}

func (r *Raft) appendVoters(voters []event.VoterID) {
	r.emit(Output{Kind: AppendVoters, Epoch: r.hard.Epoch, Offset: r.log.End(), Voters: voters})
}

// checkNewVoters may refuse a new voter set, which differs from the current one by one member (E-11).
// Majorities of two such sets overlap, but that is only sufficient if they are the last two sets of a single history.
// The leader must therefore have committed both a record of its own epoch and the previous change. Otherwise an
// earlier leader with an unreplicated change could win an election with a disjoint majority.
func (r *Raft) checkNewVoters(voters []event.VoterID) (code event.Code, reason string) {
	reachable := 0
	for _, id := range voters {
		if p := findPeer(r.voters, id); id == r.cfg.Self || p != nil && r.isRecent(p.lastContact) || p == nil {
			reachable++ // AddVoter has already checked a new voter
		}
	}
	committedInEpoch := r.hw > r.epochStart
	changePending := r.votersOffset >= r.hw
	if mutant.Enabled(mutant.RaftVotersBeforeEpoch) {
		committedInEpoch = true
	}
	if mutant.Enabled(mutant.RaftTwoChanges) {
		changePending = false
	}
	switch {
	case r.role != Leader:
		code, reason = event.CodeNotLeaderOrFollower,
			"this node is not the metadata quorum leader: send the request to the leader"
	case r.resigning:
		code, reason = event.CodeNotLeaderOrFollower,
			"this node is resigning as leader: retry with the next leader"
	case !committedInEpoch:
		code, reason = event.CodeNotLeaderOrFollower, "the leader has not committed a record in its epoch yet: retry"
	case changePending:
		code, reason = event.CodeRequestTimedOut,
			"the previous voter change is not committed yet: retry later"
	case reachable < quorum.Majority(len(voters)):
		code, reason = event.CodeRequestTimedOut,
			fmt.Sprintf("only %d of the %d resulting voters are reachable, too few to commit the change: start the "+
				"others first", reachable, len(voters))
	}
	return code, reason
}
