package raft

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// VotersMoved says which voters are in effect: those of the newest record about them in the log, committed or not, or else in the snapshot
// below it; and the offset of that record. Without any record, voters is nil and offset -1: then those that founded the cluster are. It is
// called after New for each record that is there, in their order, and whenever one is appended or cut off: before LogMoved, and before any other
// input.
func (r *Raft) VotersMoved(now event.Time, offset int64, voters []event.VoterID) []Output {
	r.now = now
	if r.halted {
		return r.finish()
	}
	if voters == nil {
		voters = r.cfg.Voters
	}
	switch {
	case offset > r.changed:
		r.before = r.newest
	case offset < r.changed:
		r.before = nil // one was cut off. The one before it is committed, or there had been no next one
	}
	r.changed, r.newest = offset, slices.Clone(voters)
	if mutant.Enabled(mutant.RaftVotersOnCommit) {
		if offset >= r.hw {
			return r.finish()
		}
	}
	r.regroup()
	return r.finish()
}

// regroup makes the newest voters those that count. What is known of anybody stays.
func (r *Raft) regroup() {
	known := slices.Concat(r.voters, r.observers)
	r.voters, r.observers = make([]peer, 0, len(r.newest)), nil
	for _, id := range r.newest {
		if p := find(known, id); p != nil {
			r.voters = append(r.voters, *p)
		} else {
			r.voters = append(r.voters, stranger(id))
		}
	}
	if r.role == Leader {
		for _, p := range known {
			if r.member(p.id) == nil {
				r.observers = append(r.observers, p)
			}
		}
		r.lookAfter()
		return
	}
	if r.convert(); r.role == Unattached || r.role == Voted { // at a start
		r.timers.Set(election, r.now+r.jitter())
		r.hurry()
	}
}

// AddVoter has the leader make a voter of an observer. Where why is empty, the change is ordered, and done when the high watermark passes
// its record. Otherwise nothing happened: code and why say what is to be done first.
func (r *Raft) AddVoter(now event.Time, id event.VoterID) (orders []Output, code event.Code, reason string) {
	r.now = now
	other, o := r.voter(id.Node), find(r.observers, id)
	switch {
	case r.role != Leader:
	case id.Nobody():
		return r.finish(), event.CodeInvalidVoterKey, "name the directory of the new voter too: DescribeQuorum lists it among the observers"
	case other != nil && other.id == id:
		return r.finish(), event.CodeDuplicateVoter, fmt.Sprintf("node %d is a voter already", id.Node)
	case other != nil:
		return r.finish(), event.CodeDuplicateVoter, fmt.Sprintf("node %d is a voter with another directory, %v: remove that voter first", id.Node, other.id.Directory)
	case o == nil || !r.recent(o.caught):
		return r.finish(), event.CodeRequestTimedOut, fmt.Sprintf("node %d has not fetched up to the end of the metadata log lately: "+
			"start it with this directory, and try again when it has", id.Node)
	}
	return r.change(append(slices.Clone(r.newest), id))
}

// RemoveVoter has the leader make an observer of a voter: of itself too, and then it resigns when that is committed. It answers like AddVoter.
func (r *Raft) RemoveVoter(now event.Time, id event.VoterID) (orders []Output, code event.Code, reason string) {
	r.now = now
	switch {
	case r.role != Leader:
	case r.member(id) == nil:
		return r.finish(), event.CodeVoterNotFound, fmt.Sprintf("node %d with directory %v is no voter: DescribeQuorum lists those that are", id.Node, id.Directory)
	case len(r.voters) == 1:
		return r.finish(), event.CodeInvalidRequest, fmt.Sprintf("node %d is the only voter: add another one first", id.Node)
	}
	return r.change(slices.DeleteFunc(slices.Clone(r.newest), func(v event.VoterID) bool { return v == id }))
}

// change orders a record with new voters, which differ from those in effect by one (E-11). Two majorities of such sets have a member in
// common, but only if both sets are the last two of one history: so this leader must have committed a record of its own epoch, and the
// change before this one. Otherwise a leader of older days, with a change that it alone knows, may win with a majority of its own.
func (r *Raft) change(voters []event.VoterID) (orders []Output, code event.Code, reason string) {
	heard := 0
	for _, id := range voters {
		if p := find(r.voters, id); id == r.cfg.Self || p != nil && r.recent(p.seen) || p == nil {
			heard++ // who is new was looked at before
		}
	}
	committedInEpoch := r.hw > r.start
	changePending := r.changed >= r.hw
	if mutant.Enabled(mutant.RaftVotersBeforeEpoch) {
		committedInEpoch = true
	}
	if mutant.Enabled(mutant.RaftTwoChanges) {
		changePending = false
	}
	switch {
	case r.role != Leader:
		code, reason = event.CodeNotLeaderOrFollower, "this node does not lead the metadata quorum: ask the one that does"
	case r.leaving:
		code, reason = event.CodeNotLeaderOrFollower, "this node is about to give up its leadership: ask the next leader"
	case !committedInEpoch:
		code, reason = event.CodeNotLeaderOrFollower, "this leader has not committed anything yet: try again"
	case changePending:
		code, reason = event.CodeRequestTimedOut, "the last change of the voters is not committed yet: try again when it is"
	case heard < quorum.Majority(len(voters)):
		code, reason = event.CodeRequestTimedOut, fmt.Sprintf("only %d of the %d voters that would be left are heard of, too few to commit the change: "+
			"start the others first", heard, len(voters))
	default:
		r.put(Output{Kind: AppendVoters, Epoch: r.hard.Epoch, Offset: r.log.End(), Voters: voters})
	}
	return r.finish(), code, reason
}
