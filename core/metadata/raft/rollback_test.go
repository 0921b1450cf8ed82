package raft

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestRollback_AMajorityOfRestartedVotersHearsTheOthers(t *testing.T) {
	grant, restartedGrant := event.VoteReply{VoteGranted: true}, event.VoteReply{VoteGranted: true, Unconfirmed: true}
	for _, tc := range []struct {
		name    string
		replies []event.VoteReply // of nodes 2 and 3
		want    event.Time        // the wait, in election timeouts
	}{
		{"confirmed majority", []event.VoteReply{grant}, 0},
		{"all voters agree", []event.VoteReply{restartedGrant, restartedGrant}, 0},
		{"silent voter", []event.VoteReply{restartedGrant}, silentVoterTimeouts},
		{"refusing voter", []event.VoteReply{restartedGrant, {}}, refusingVoterTimeouts},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, _ := newTestRaft(3, HardState{Epoch: 1}, 1)
			r.Tick(r.NextDeadline())
			began := r.now
			for r.Role() == Prospective && r.now < began+10*r.cfg.ElectionTimeout {
				for i, reply := range tc.replies {
					reply.ReplicaEpoch, reply.PreVote = 1, true
					reply.Leader = event.Leader{Node: event.NoNode, Epoch: 1}
					receiveFrom(r, 2+i, reply)
				}
				if r.Role() == Prospective {
					r.Tick(r.NextDeadline())
				}
			}
			least := tc.want * r.cfg.ElectionTimeout
			if waited := r.now - began; r.Role() != Candidate || waited < least || waited > least+r.cfg.Retry {
				t.Errorf("%v after %d ns, want a candidate after %d ns", r.Role(), waited, least)
			}
		})
	}
}

// replyToPreVote delivers the response of a voter in the given epoch that has just started.
func replyToPreVote(r *Raft, from event.VoterID, granted bool, epoch int32) {
	r.Receive(r.now, event.Packet{Cluster: r.cfg.Cluster, From: from, To: id(1), Message: event.VoteReply{
		ReplicaEpoch: r.hard.Epoch, PreVote: true, VoteGranted: granted, Unconfirmed: granted,
		Leader: event.Leader{Node: event.NoNode, Epoch: epoch},
	}})
	sync(r)
}

// Node 2 grants every pre-vote, and always responds before node 3 does.
func TestRollback_ARunningVoterIsNotSilent(t *testing.T) {
	replaced := id(3)
	replaced.Directory[0]++
	for _, tc := range []struct {
		name  string
		from  event.VoterID
		epoch func(own int32) int32
		want  event.Time // the wait, in election timeouts
	}{
		{"later epoch", id(3), func(int32) int32 { return 2 }, refusingVoterTimeouts},
		{"ever later epochs", id(3), func(own int32) int32 { return own + 1 }, refusingVoterTimeouts},
		{"replaced directory", replaced, func(int32) int32 { return 1 }, refusingVoterTimeouts},
		{"empty directory", replaced, func(int32) int32 { return 0 }, silentVoterTimeouts},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, _ := newTestRaft(3, HardState{Epoch: 1}, 1)
			r.Tick(r.NextDeadline())
			began, timeout := r.now, r.cfg.ElectionTimeout
			for r.Role() != Candidate && r.now < began+20*timeout {
				replyToPreVote(r, id(2), true, r.hard.Epoch)
				if r.Role() == Prospective {
					replyToPreVote(r, tc.from, false, tc.epoch(r.hard.Epoch))
					r.Tick(r.NextDeadline())
				}
			}
			if waited := r.now - began; waited < tc.want*timeout || waited > (tc.want+2)*timeout {
				t.Errorf("%v after %d ns, want a candidate after %d timeouts", r.Role(), waited, tc.want)
			}
		})
	}
}
