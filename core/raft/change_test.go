package raft

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// ordered is the first order of a kind.
func ordered(orders []Output, kind OutputKind) *Output {
	if i := slices.IndexFunc(orders, func(o Output) bool { return o.Kind == kind }); i >= 0 {
		return &orders[i]
	}
	return nil
}

// obeyed appends the record about voters that was ordered.
func obeyed(t *testing.T, r *Raft, b *book, orders []Output) {
	t.Helper()
	o := ordered(orders, AppendVoters)
	if o == nil {
		t.Fatalf("no change was ordered: %v", orders)
	}
	b.recs = append(slices.Clip(b.recs), rec{epoch: o.Epoch, set: setOf(o.Voters)})
	b.disk = b.recs
	r.VotersMoved(r.now, o.Offset, o.Voters)
	r.LogMoved(r.now)
}

// established is a leader of n voters that has committed the record of its epoch, 4.
func established(t *testing.T, n int) (*Raft, *book) {
	t.Helper()
	r, b := lone(n, HardState{Epoch: 3})
	elect(t, r, b)
	b.disk = b.recs
	r.LogMoved(r.now)
	for i := 2; i <= n; i++ {
		fetched(r, i, 4, 1)
	}
	if r.hw != 1 {
		t.Fatalf("the high watermark is %d", r.hw)
	}
	return r, b
}

// Thesis 4.1: "a server always uses the latest configuration in its log, regardless of whether the entry is committed"; KIP-853.
func TestThesis4_1_VotersAreInEffectAtOnce(t *testing.T) {
	r, b := established(t, 3)
	fetched(r, 4, 4, 1)
	orders, code, reason := r.AddVoter(r.now, id(4))
	if reason != "" {
		t.Fatalf("refused with %d: %s", code, reason)
	}
	obeyed(t, r, b, orders)
	fetched(r, 2, 4, 2)
	if r.hw != 1 {
		t.Error("committed by two of four")
	}
	if fetched(r, 4, 4, 2); r.hw != 2 {
		t.Errorf("three of four have it, the high watermark is %d", r.hw)
	}

	f, _ := lone(3, HardState{Epoch: 4}, 4)
	f.VotersMoved(0, 0, []event.VoterID{id(2), id(3)})
	if f.member(id(1)) != nil {
		t.Error("who was removed counts itself")
	}
	f.VotersMoved(0, -1, nil)
	if f.member(id(1)) == nil {
		t.Error("the record was cut off, and who was removed does not count")
	}
}

// A voter less may be all that a record needs to be committed: nobody has to fetch once more.
func TestThesis4_1_FewerVotersCommitAtOnce(t *testing.T) {
	r, b := established(t, 2)
	b.recs = append(slices.Clip(b.recs), rec{epoch: 4})
	b.disk = b.recs
	if r.LogMoved(r.now); r.hw != 1 {
		t.Fatalf("committed below %d without 2", r.hw)
	}
	orders, _, reason := r.RemoveVoter(r.now, id(2))
	if reason != "" {
		t.Fatal(reason)
	}
	if obeyed(t, r, b, orders); r.hw != 3 || r.NextDeadline() != event.Never {
		t.Errorf("1 is alone: high watermark %d, and it waits until %v", r.hw, r.NextDeadline())
	}
}

// Ongaro, "bug in single-server membership changes" (2015): a leader changes the voters only when it has committed a record of its own epoch, and
// the change before; or two majorities without a common member may lead (E-11).
func TestThesis4_1_OneChangeAtATime(t *testing.T) {
	r, b := lone(4, HardState{Epoch: 3})
	elect(t, r, b)
	b.disk = b.recs
	r.LogMoved(0)
	fetched(r, 2, -1, 0)
	if _, _, reason := r.RemoveVoter(0, id(4)); reason == "" {
		t.Error("voters change before the leader has committed anything")
	}
	fetched(r, 2, 4, 1)
	fetched(r, 3, 4, 1)
	orders, _, reason := r.RemoveVoter(0, id(4))
	if reason != "" {
		t.Fatal(reason)
	}
	obeyed(t, r, b, orders)
	if _, _, reason := r.RemoveVoter(0, id(3)); reason == "" {
		t.Error("a second change while the first is not committed")
	}
	fetched(r, 2, 4, 2)
	if _, _, reason := r.RemoveVoter(0, id(3)); reason != "" {
		t.Errorf("the first change is committed, and a second refused: %s", reason)
	}
}

// KIP-853: who may be added and removed. Each refusal says what to do, and orders nothing.
func TestKIP853_ChangesThatAreRefused(t *testing.T) {
	wiped := event.VoterID{Node: 2, Directory: event.UUID{99}}
	add, remove := (*Raft).AddVoter, (*Raft).RemoveVoter
	for _, c := range []struct {
		name   string
		change func(*Raft, event.Time, event.VoterID) ([]Output, event.Code, string)
		id     event.VoterID
		voters int
		code   event.Code
	}{
		{"it is there", add, id(2), 3, event.CodeDuplicateVoter},
		{"its old directory is there", add, wiped, 3, event.CodeDuplicateVoter},
		{"its directory is not known", add, event.VoterID{Node: 4}, 3, event.CodeInvalidVoterKey},
		{"it never fetched", add, id(5), 3, event.CodeRequestTimedOut},
		{"it is far behind", add, id(4), 3, event.CodeRequestTimedOut},
		{"it is not there", remove, id(4), 3, event.CodeVoterNotFound},
		{"another directory is there", remove, wiped, 3, event.CodeVoterNotFound},
		{"nobody would be left", remove, id(1), 1, event.CodeInvalidRequest},
	} {
		r, _ := established(t, c.voters)
		fetched(r, 4, -1, 0)
		orders, code, reason := c.change(r, r.now, c.id)
		if code != c.code || reason == "" || len(orders) > 0 {
			t.Errorf("%s: code %d, %q, %v", c.name, code, reason, orders)
		}
	}

	r, _ := established(t, 3)
	r.now = 2 * r.cfg.FetchTimeout
	fetched(r, 3, 4, 1)
	if _, code, reason := r.RemoveVoter(r.now, id(3)); code != event.CodeRequestTimedOut || reason == "" {
		t.Errorf("1 is left with 2, which is silent: code %d, %q", code, reason)
	}
	if _, _, reason := r.RemoveVoter(r.now, id(2)); reason != "" {
		t.Errorf("2 is silent, and cannot be removed: %s", reason)
	}
	f, _ := lone(3, HardState{Epoch: 4})
	if _, code, reason := f.AddVoter(0, id(4)); code != event.CodeNotLeaderOrFollower || reason == "" {
		t.Errorf("a follower answers %d, %q", code, reason)
	}
}

// Thesis 4.2.2: "a leader that is removed from the configuration steps down once the C new entry is committed", and until then "it replicates log
// entries but does not count itself in majorities".
func TestThesis4_2_2_ARemovedLeaderGoesWhenItIsCommitted(t *testing.T) {
	r, b := established(t, 3)
	orders, _, reason := r.RemoveVoter(r.now, id(1))
	if reason != "" {
		t.Fatal(reason)
	}
	obeyed(t, r, b, orders)
	if fetched(r, 2, 4, 2); r.hw != 1 || r.role != Leader {
		t.Errorf("one of the two that are left has it: high watermark %d, 1 is %v", r.hw, r.role)
	}
	orders = fetched(r, 3, 4, 2)
	if r.hw != 2 || r.role != Observer {
		t.Errorf("both have it: high watermark %d, 1 is %v", r.hw, r.role)
	}
	ends := 0
	for _, m := range sent(orders) {
		if _, ok := m.(event.EndQuorumEpoch); ok {
			ends++
		}
	}
	if ends != 2 {
		t.Errorf("told %d voters that it leads no more", ends)
	}
}

// KIP-853: "candidate replicas don't need to be in the voters' voter set to receive a vote", and who does not know yet that it is a voter votes, or
// nobody might ever be elected. But who was removed, and does not know it, ends no leadership by asking.
func TestKIP853_VotesAcrossVoterSets(t *testing.T) {
	ask := event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: 4, LastOffset: 9}
	for _, pre := range []bool{false, true} {
		ask.PreVote = pre
		r, _ := lone(3, HardState{Epoch: 4}, 4)
		if got := sent(append(tell(r, 4, ask), sync(r)...)); len(got) != 1 || !got[0].(event.VoteReply).VoteGranted {
			t.Errorf("pre-vote %t: a voter answers one that it does not know with %v", pre, got)
		}
		r, _ = lone(3, HardState{Epoch: 4}, 4)
		r.VotersMoved(0, 0, []event.VoterID{id(2), id(3)})
		if got := sent(append(tell(r, 2, ask), sync(r)...)); len(got) != 1 || !got[0].(event.VoteReply).VoteGranted {
			t.Errorf("pre-vote %t: an observer answers %v", pre, got)
		}
		r, _ = established(t, 3)
		if got := sent(tell(r, 4, ask)); r.role != Leader || len(got) != 1 || got[0].(event.VoteReply).VoteGranted {
			t.Errorf("pre-vote %t: a leader was asked by one that was removed, and is %v with %v", pre, r.role, got)
		}
		r, _ = lone(3, HardState{Epoch: 4})
		tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
		if got := sent(tell(r, 4, ask)); r.hard.Epoch != 4 || r.role != Follower || got[0].(event.VoteReply).VoteGranted {
			t.Errorf("pre-vote %t: a follower was asked by one that was removed, and is %v in epoch %d", pre, r.role, r.hard.Epoch)
		}
	}
}

// KIP-853, DescribeQuorum: voters and observers, with their log ends and when they had all of the log.
func TestKIP853_TheLeaderKnowsHowFarEverybodyIs(t *testing.T) {
	r, b := established(t, 2)
	begun := r.now
	r.now = begun + event.Second
	fetched(r, 4, -1, 0)
	b.recs = append(slices.Clip(b.recs), rec{epoch: 4})
	r.LogMoved(r.now)
	r.now += event.Second
	fetched(r, 4, 4, 1) // all that there was a second ago
	want := []Replica{
		{id(1), true, 1, r.now, r.now},
		{id(2), true, 1, begun, begun},
		{id(4), false, 1, r.now, begun + event.Second},
	}
	if got := r.Replicas(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
