package raft

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestCheckQuorum_IgnoresContactsFromBeforeAPause(t *testing.T) {
	r := &Raft{cfg: Config{FetchTimeout: event.Second}}
	for node := range event.NodeID(5) {
		r.voters = append(r.voters, newPeer(event.VoterID{Node: node}))
	}
	r.timers.Set(fetchTimer, event.Second)
	r.recordContact(&r.voters[1])
	r.now = 5 * event.Second
	r.recordContact(&r.voters[2])
	if r.NextDeadline() > r.now {
		t.Error("two of five voters, the leader included, restarted the timeout")
	}
	r.recordContact(&r.voters[3])
	if r.NextDeadline() <= r.now {
		t.Error("a majority did not restart the timeout")
	}
}

func TestCheckQuorum_CountsOnlyFollowersThatFetchOrFlush(t *testing.T) {
	for _, fetching := range []bool{false, true} {
		r, _ := newEstablishedLeader(t, 3)
		for end := r.now + 2*r.cfg.FetchTimeout; r.now < end && r.role == Leader; {
			r.Tick(r.now + r.cfg.FetchTimeout/4)
			r.Receive(r.now, event.Packet{
				Cluster: r.cfg.Cluster, From: id(2), To: r.cfg.Self,
				Message: event.QuorumEpochReply{RequestEpoch: r.Epoch(), Fetching: fetching, Leader: r.Leader()},
			})
		}
		if resigned := r.role == Resigned; resigned != fetching {
			t.Errorf("fetching %t: the leader is now %v", fetching, r.role)
		}
		if wait := r.NextDeadline() - r.now; fetching && wait < 2*r.cfg.ElectionTimeout {
			t.Errorf("the unreachable leader runs again after %d ns, before the other voters have timed out", wait)
		}
	}
}

func TestBeginQuorumEpoch_DoesNotDelayAFollowerWhoseFetchIsUnanswered(t *testing.T) {
	r, _ := newTestRaft(3, HardState{Epoch: 4})
	begin := event.Packet{
		Cluster: r.cfg.Cluster, From: id(2), To: r.cfg.Self, Message: event.BeginQuorumEpoch{LeaderEpoch: 4},
	}
	r.Receive(0, begin)
	if got := sent(r.Receive(r.cfg.FetchTimeout-1, begin)); !got[0].(event.QuorumEpochReply).Fetching {
		t.Errorf("the follower responded with %+v, want Fetching", got[0])
	}
	r.Tick(r.cfg.FetchTimeout)
	if r.role != Prospective {
		t.Errorf("got %v after a fetch timeout, want Prospective", r.role)
	}
}
