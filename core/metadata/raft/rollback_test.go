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
