package replication

import (
	"testing"
)

// A follower's sessions, a regular and a catch-up one for each shard, use different connections, so their requests
// arrive in any order.
func TestPositions_AreKeptPerSession(t *testing.T) {
	regular, catchUp := &session{node: 2}, &session{node: 2, catchUp: true}
	p := &Partition{positions: []followerPosition{{session: regular}}}
	if p.position(catchUp) != nil {
		t.Fatal("one session found the position of the other")
	}
	p.clearPositions(catchUp)
	if len(p.positions) != 1 {
		t.Fatal("a late request in one session removed the position of the other")
	}
	p.clearPositions(&session{node: 2, shard: 1})
	if len(p.positions) != 1 {
		t.Fatal("a late request from the follower's previous shard removed the position of its current one")
	}
	p.clearPositions(&session{node: 2})
	if len(p.positions) != 0 {
		t.Error("a new session kept the position of the one that it replaced")
	}
}
