package raft

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// A voter whose disk was restored from a snapshot has forgotten records that it has acknowledged. Together with a
// voter that lags, it could elect a leader that lacks committed records. It cannot know that, so with
// Config.DetectsRollback its log is unconfirmed from its start until it has caught up with a leader.
//
// A node whose pre-vote has a majority only with unconfirmed voters first hears the remaining ones (E-14). One that
// refuses has a longer log or a leader, and gets the time to prevail.

// The longest waits for the remaining voters, in election timeouts. A voter that has refused starts its own pre-vote
// within two. It may need two more if its epoch is behind, and then has its own wait for a silent voter.
const (
	silentVoterTimeouts   = 1
	refusingVoterTimeouts = 6
)

// voterWait is the wait of a Prospective for the voters outside its majority. It lasts over several pre-votes.
type voterWait struct {
	active      bool
	since, last event.Time // when the first and the latest pre-vote had a majority
	refused     bool
	// epochSince is when a pre-vote of epoch first had a majority. A response with a later epoch ends a pre-vote
	// without counting as a refusal, so only the silence in one epoch shows that a voter is down.
	epoch      int32
	epochSince event.Time
}

// awaitsOtherVoters reports whether a Prospective that has a majority must not become a candidate yet.
func (r *Raft) awaitsOtherVoters() bool {
	if mutant.Enabled(mutant.RestartedVoterTrusted) {
		return false
	}
	granted, confirmed, refused := 0, 0, false
	for i := range r.voters {
		switch v := &r.voters[i]; {
		case v.granted && v.unconfirmed:
			granted++
		case v.granted:
			granted++
			confirmed++
		case v.responded:
			refused = true
		}
	}
	if granted == len(r.voters) || confirmed >= quorum.Majority(len(r.voters)) {
		return false
	}

	w := &r.voterWait
	if !w.active || r.now > w.last+refusingVoterTimeouts*r.cfg.ElectionTimeout { // Other voters may be running by now.
		*w = voterWait{active: true, since: r.now, epoch: -1}
	}
	if w.epoch != r.hard.Epoch {
		w.epoch, w.epochSince = r.hard.Epoch, r.now
	}
	w.last = r.now
	w.refused = w.refused || refused
	return r.now < w.since+refusingVoterTimeouts*r.cfg.ElectionTimeout &&
		(w.refused || r.now < w.epochSince+silentVoterTimeouts*r.cfg.ElectionTimeout)
}

// noteReplacedVoter counts the response of a voter with another directory as a refusal, unless its epoch is behind. It
// may have rejoined the voters in records that this log lacks.
func (r *Raft) noteReplacedVoter(p *event.Packet) {
	if v := r.voterByNode(p.From.Node); v != nil && p.Message.(event.VoteReply).Epoch >= r.hard.Epoch {
		v.responded = true
	}
}

// confirmLog confirms the log of a follower that has all committed records. A new leader's high watermark can be stale,
// but a record of its epoch follows everything that earlier leaders have committed.
func (r *Raft) confirmLog() {
	if r.leaderHW > 0 && r.log.End() >= r.leaderHW && r.lastEpoch() == r.hard.Epoch {
		r.unconfirmed = false
	}
}
