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
