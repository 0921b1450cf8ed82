package fair

import (
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestPool_EachPrincipalLeavesRoomForTheNext(t *testing.T) {
	p := Pool{Limit: 6400}
	for i, want := range []int64{4800, 1200, 300, 75} {
		principal := string(rune('a' + i))
		for p.Admit(75, principal, 1) {
			p.Add(principal, 1)
		}
		if got := p.Held(principal); got != want || p.Shortage.Principal != principal || p.Shortage.Held != want {
			t.Errorf("%s holds %d, want %d; shortage %+v", principal, got, want, p.Shortage)
		}
	}
	for _, exempt := range []string{event.BrokerPrincipal, ""} {
		if room := p.Room(75, exempt); room != 25 {
			t.Errorf("%q has room for %d, want all 25 that are free", exempt, room)
		}
	}
	p.Add("a", -4800)
	if len(p.held) != 3 || p.Used() != 1575 {
		t.Errorf("after a release, %d principals hold %d", len(p.held), p.Used())
	}
}

func TestShare_Room(t *testing.T) {
	for _, c := range []struct {
		share                   Share
		limit, used, held, want int64
	}{
		{0, 100, 40, 40, 60}, {Whole, 100, 40, 10, 60}, {50, 100, 40, 40, 10}, {50, 100, 90, 80, -35},
		{75, 1, 0, 0, 1}, {75, 100, 120, 0, -20}, {50, math.MaxInt64, 0, 0, math.MaxInt64/2 + 1},
	} {
		if got := c.share.Room("a", c.limit, c.used, c.held); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestPool_ExcessDoesNotReduceTheRoomOfOthers(t *testing.T) {
	p := Pool{Limit: 100}
	if !p.AddOversized(50, "a", 1000) || p.Room(50, "b") != 25 || p.Held("a") != 1000 || p.AddOversized(50, "b", 99) {
		t.Fatalf("after one oversized amount: %+v", p)
	}
	p.Add("a", -1000)
	if p.Used() != 0 || !p.AddOversized(50, "b", 99) {
		t.Errorf("after its release: %+v", p)
	}
}

type users bool

func (u users) HasSeveralUsers() bool { return bool(u) }

func TestPolicy_SoleUserMayFillPool(t *testing.T) {
	stored, open := Policy{Share: 75, StoredUsersOnly: true}, Policy{Share: 75}
	if stored.At(users(false)) != Whole || stored.At(users(true)) != 75 || open.At(users(false)) != 75 {
		t.Error("only a cluster that is known to have one user may give it the whole pool")
	}
}
