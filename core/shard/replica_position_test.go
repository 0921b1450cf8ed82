package shard

import (
	"testing"
)

// A follower's regular and catch-up sessions use different connections, so their requests arrive in any order.
func TestPositions_AreKeptPerSession(t *testing.T) {
	regular, catchUp := &session{node: 2}, &session{node: 2, bulk: true}
	p := &partition{positions: []followerPosition{{session: regular}}}
	if _, ok := p.takePosition(catchUp); ok || len(p.positions) != 1 {
		t.Fatal("a response in one session removed the position of the other")
	}
	p.clearPositions(catchUp)
	if len(p.positions) != 1 {
		t.Fatal("a late request in one session removed the position of the other")
	}
	p.clearPositions(&session{node: 2})
	if len(p.positions) != 0 {
		t.Error("a new session kept the position of the one that it replaced")
	}
}
