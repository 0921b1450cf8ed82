package raft

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quorum"
)

// firstOutput returns the first output of the given kind, or nil.
func firstOutput(outputs []Output, kind OutputKind) *Output {
	if i := slices.IndexFunc(outputs, func(o Output) bool { return o.Kind == kind }); i >= 0 {
		return &outputs[i]
	}
	return nil
}

// applyVoterChange appends and flushes the voters record requested in outputs.
func applyVoterChange(t *testing.T, r *Raft, b *memLog, outputs []Output) {
	t.Helper()
	o := firstOutput(outputs, AppendVoters)
	if o == nil {
		t.Fatalf("got %v, want an AppendVoters output", outputs)
	}
	b.recs = append(slices.Clip(b.recs), rec{epoch: o.Epoch, set: setOf(o.Voters)})
	b.disk = b.recs
	r.VotersChanged(r.now, o.Offset, o.Voters)
	r.LogChanged(r.now)
}

// newEstablishedLeader returns a leader of n voters that has committed the first record of its epoch, 4.
func newEstablishedLeader(t *testing.T, n int) (*Raft, *memLog) {
	t.Helper()
	r, b := newTestRaft(n, HardState{Epoch: 3})
	elect(t, r, b)
	b.disk = b.recs
	r.LogChanged(r.now)
	for i := 2; i <= n; i++ {
		fetchFrom(r, i, 4, 1)
	}
	if r.hw != 1 {
		t.Fatalf("got high watermark %d, want 1", r.hw)
	}
	return r, b
}

// Thesis 4.1: "a server always uses the latest configuration in its log, regardless of whether the entry is
// committed"; KIP-853.
func TestThesis4_1_VotersAreInEffectAtOnce(t *testing.T) {
	r, b := newEstablishedLeader(t, 3)
	fetchFrom(r, 4, 4, 1)
	outputs, code, reason := r.AddVoter(r.now, id(4))
	if reason != "" {
		t.Fatalf("AddVoter rejected with code %d: %s", code, reason)
	}
	applyVoterChange(t, r, b, outputs)
	fetchFrom(r, 2, 4, 2)
	if r.hw != 1 {
		t.Error("record committed by only two of four voters")
	}
	fetchFrom(r, 4, 4, 2)
	if r.hw != 2 {
		t.Errorf("three of four voters have the record: got high watermark %d, want 2", r.hw)
	}

	f, _ := newTestRaft(3, HardState{Epoch: 4}, 4)
	f.VotersChanged(0, 0, []event.VoterID{id(2), id(3)})
	if f.voterByID(id(1)) != nil {
		t.Error("a removed node still considers itself a voter")
	}
	f.VotersChanged(0, -1, nil)
	if f.voterByID(id(1)) == nil {
		t.Error("truncating the removal record did not restore the voter")
	}
}

// Removing a voter can commit pending records without any further fetch.
func TestThesis4_1_FewerVotersCommitAtOnce(t *testing.T) {
	r, b := newEstablishedLeader(t, 2)
	b.recs = append(slices.Clip(b.recs), rec{epoch: 4})
	b.disk = b.recs
	r.LogChanged(r.now)
	if r.hw != 1 {
		t.Fatalf("got high watermark %d before node 2 fetched, want 1", r.hw)
	}
	outputs, _, reason := r.RemoveVoter(r.now, id(2))
	if reason != "" {
		t.Fatal(reason)
	}
	applyVoterChange(t, r, b, outputs)
	if r.hw != 3 || r.NextDeadline() != event.Never {
		t.Errorf("only voter: got high watermark %d and deadline %v, want 3 and none", r.hw, r.NextDeadline())
	}
}

// Ongaro, "bug in single-server membership changes" (2015): a leader changes the voter set only after committing a
// record of its own epoch and the previous change. Otherwise two disjoint majorities could elect leaders (E-11).
func TestThesis4_1_OneChangeAtATime(t *testing.T) {
	r, b := newTestRaft(4, HardState{Epoch: 3})
	elect(t, r, b)
	b.disk = b.recs
	r.LogChanged(0)
	fetchFrom(r, 2, -1, 0)
	if _, _, reason := r.RemoveVoter(0, id(4)); reason == "" {
		t.Error("voter change accepted before the leader committed a record")
	}
	fetchFrom(r, 2, 4, 1)
	fetchFrom(r, 3, 4, 1)
	outputs, _, reason := r.RemoveVoter(0, id(4))
	if reason != "" {
		t.Fatal(reason)
	}
	applyVoterChange(t, r, b, outputs)
	if _, _, reason := r.RemoveVoter(0, id(3)); reason == "" {
		t.Error("second change accepted while the first is uncommitted")
	}
	fetchFrom(r, 2, 4, 2)
	if _, _, reason := r.RemoveVoter(0, id(3)); reason != "" {
		t.Errorf("second change rejected after the first was committed: %s", reason)
	}
}

// KIP-853: an invalid voter change is rejected with a reason and produces no outputs.
func TestKIP853_RejectedVoterChanges(t *testing.T) {
	wiped := event.VoterID{Node: 2, Directory: event.UUID{99}}
	add, remove := (*Raft).AddVoter, (*Raft).RemoveVoter
	for _, c := range []struct {
		name   string
		change func(*Raft, event.Time, event.VoterID) ([]Output, event.Code, string)
		id     event.VoterID
		voters int
		code   event.Code
	}{
		{"already a voter", add, id(2), 3, event.CodeDuplicateVoter},
		{"voter with another directory", add, wiped, 3, event.CodeDuplicateVoter},
		{"missing directory ID", add, event.VoterID{Node: 4}, 3, event.CodeInvalidVoterKey},
		{"never fetched", add, id(5), 3, event.CodeRequestTimedOut},
		{"not caught up", add, id(4), 3, event.CodeRequestTimedOut},
		{"not a voter", remove, id(4), 3, event.CodeVoterNotFound},
		{"wrong directory", remove, wiped, 3, event.CodeVoterNotFound},
		{"last voter", remove, id(1), 1, event.CodeInvalidRequest},
	} {
		r, _ := newEstablishedLeader(t, c.voters)
		fetchFrom(r, 4, -1, 0)
		outputs, code, reason := c.change(r, r.now, c.id)
		if code != c.code || reason == "" || len(outputs) > 0 {
			t.Errorf("%s: code %d, %q, %v", c.name, code, reason, outputs)
		}
	}

	r, _ := newEstablishedLeader(t, 3)
	r.now = 2 * r.cfg.FetchTimeout
	fetchFrom(r, 3, 4, 1)
	if _, code, reason := r.RemoveVoter(r.now, id(3)); code != event.CodeRequestTimedOut || reason == "" {
		t.Errorf("removal that leaves no reachable majority: got code %d, %q, want a rejection", code, reason)
	}
	if _, _, reason := r.RemoveVoter(r.now, id(2)); reason != "" {
		t.Errorf("cannot remove unreachable voter 2: %s", reason)
	}
	f, _ := newTestRaft(3, HardState{Epoch: 4})
	if _, code, reason := f.AddVoter(0, id(4)); code != event.CodeNotLeaderOrFollower || reason == "" {
		t.Errorf("AddVoter on a non-leader: got code %d, %q, want a rejection", code, reason)
	}
}

// Thesis 4.2.2: "a leader that is removed from the configuration steps down once the C new entry is committed", and
// until then "it replicates log entries but does not count itself in majorities".
func TestThesis4_2_2_RemovedLeaderResignsAfterCommit(t *testing.T) {
	r, b := newEstablishedLeader(t, 3)
	outputs, _, reason := r.RemoveVoter(r.now, id(1))
	if reason != "" {
		t.Fatal(reason)
	}
	applyVoterChange(t, r, b, outputs)
	fetchFrom(r, 2, 4, 2)
	if r.hw != 1 || r.role != Leader {
		t.Errorf("one of two remaining voters has the record: got high watermark %d, role %v, want 1, Leader",
			r.hw, r.role)
	}
	outputs = fetchFrom(r, 3, 4, 2)
	if r.hw != 2 || r.role != Observer {
		t.Errorf("both voters have the record: got high watermark %d, role %v, want 2, Observer", r.hw, r.role)
	}
	ends := 0
	for _, m := range sent(outputs) {
		if _, ok := m.(event.EndQuorumEpoch); ok {
			ends++
		}
	}
	if ends != 2 {
		t.Errorf("sent EndQuorumEpoch to %d voters, want 2", ends)
	}
}

// A candidate that is removed during its election is alone in its epoch. It still serves clients as a broker, so it
// must get the log again, whether or not it has its own removal.
func TestRaft_RemovedNodeInAHigherEpochCatchesUp(t *testing.T) {
	for _, knowsRemoval := range []bool{false, true} {
		w := newWorld(3)
		w.log = func(string, ...any) {}
		w.runConnected(allNodes, 50)
		at := slices.IndexFunc(w.nodes, func(n *node) bool { return n.raft.Role() == Leader })
		leader, removed := w.nodes[at], w.nodes[(at+1)%3]
		others := allNodes &^ (1 << ((at + 1) % 3))
		outputs, _, reason := leader.raft.RemoveVoter(w.now, removed.id)
		if reason != "" {
			t.Fatal(reason)
		}
		w.applyOutputs(leader, outputs, nil)
		if knowsRemoval {
			others = allNodes
		}
		w.runConnected(others, 10)

		w.crash(removed)
		removed.hard = HardState{Epoch: leader.raft.Epoch() + 1, Vote: removed.id}
		if err := w.checkLiveness(1<<len(w.nodes) - 1); err != nil {
			t.Errorf("the node knows of its removal: %t: %v", knowsRemoval, err)
		}
	}
}

// The leader that has removed this node may have become a voter without its knowledge, so that only followers respond.
func TestRaft_FetchesIfAVoterFollowsAnEarlierEpoch(t *testing.T) {
	r, _ := newTestRaft(3, HardState{Epoch: 5})
	for r.role != Prospective {
		r.Tick(r.NextDeadline())
	}
	got := sent(receiveFrom(r, 2, event.VoteReply{
		ReplicaEpoch: 5, PreVote: true, Leader: event.Leader{Node: 4, Epoch: 4},
	}))
	if len(got) != 1 || got[0] != (event.QuorumFetch{
		CurrentLeaderEpoch: 5, LastFetchedEpoch: r.lastEpoch(), MaxBytes: r.recordBytes(),
	}) {
		t.Errorf("got %+v, want a fetch in epoch 5", got)
	}
}

// A removed node may return after every other voter in its log has got a new disk. It does not count their responses
// to its pre-votes, but must still learn the leader from them.
func TestRaft_RemovedNodeFindsVotersWithNewDisks(t *testing.T) {
	w := newWorldOf(5, 3)
	w.log = func(string, ...any) {}
	w.unlisted = 0b11000 // The configuration lists only the bootstrap voters.
	w.runConnected(allNodes, 50)
	change := func(target *node) {
		w.runConnected(allNodes, 60)
		w.change(w.node(w.leaders[len(w.leaders)-1].node), target)
		w.runConnected(allNodes, 60)
	}
	removed := w.nodes[2]
	w.crash(removed)
	change(w.nodes[3])
	change(w.nodes[4])
	change(removed)
	for _, n := range w.nodes[:2] {
		w.crash(n)
		w.wipe(n)
		w.start(n)
		change(n) // This removes the old directory.
		change(n)
	}
	want := setOf([]event.VoterID{w.nodes[0].id, w.nodes[1].id, id(4), id(5)})
	if got := w.voters(); got != want {
		t.Fatalf("got the voters %v, want %v", got, want)
	}
	if err := w.checkLiveness(1<<len(w.nodes) - 1); err != nil {
		t.Error(err)
	}
}

// KIP-853: "candidate replicas don't need to be in the voters' voter set to receive a vote". A node that does not yet
// know it is a voter must vote too, or elections could stall forever. However, vote requests from a node that is
// unaware of its removal must not depose the leader.
func TestKIP853_VotesAcrossVoterSets(t *testing.T) {
	req := event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: 4, LastOffset: 9}
	for _, pre := range []bool{false, true} {
		req.PreVote = pre
		r, _ := newTestRaft(3, HardState{Epoch: 4}, 4)
		if got := sent(append(receiveFrom(r, 4, req), sync(r)...)); len(got) != 1 ||
			!got[0].(event.VoteReply).VoteGranted {
			t.Errorf("pre-vote %t: unknown candidate got %v, want a granted vote", pre, got)
		}
		r, _ = newTestRaft(3, HardState{Epoch: 4}, 4)
		r.VotersChanged(0, 0, []event.VoterID{id(2), id(3)})
		if got := sent(append(receiveFrom(r, 2, req), sync(r)...)); len(got) != 1 ||
			!got[0].(event.VoteReply).VoteGranted {
			t.Errorf("pre-vote %t: observer sent %v, want a granted vote", pre, got)
		}
		r, _ = newEstablishedLeader(t, 3)
		if got := sent(receiveFrom(r, 4, req)); r.role != Leader || len(got) != 1 ||
			got[0].(event.VoteReply).VoteGranted {
			t.Errorf("pre-vote %t from a removed node: leader is now %v and sent %v, want a rejection",
				pre, r.role, got)
		}
		r, _ = newTestRaft(3, HardState{Epoch: 4})
		receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
		receiveFrom(r, 2, event.QuorumFetchReply{
			RequestEpoch: 4, LastFetchedEpoch: r.lastEpoch(), Leader: event.Leader{Node: 2, Epoch: 4},
		})
		if got := sent(receiveFrom(r, 4, req)); r.hard.Epoch != 4 || r.role != Follower ||
			got[0].(event.VoteReply).VoteGranted {
			t.Errorf("pre-vote %t from a removed node: got %v in epoch %d, want Follower in epoch 4 and a rejection",
				pre, r.role, r.hard.Epoch)
		}
	}
}

// KIP-853, DescribeQuorum: the leader tracks the log end offset and last caught-up time of voters and observers.
func TestKIP853_LeaderTracksReplicaProgress(t *testing.T) {
	r, b := newEstablishedLeader(t, 2)
	begun := r.now
	r.now = begun + event.Second
	fetchFrom(r, 4, -1, 0)
	b.recs = append(slices.Clip(b.recs), rec{epoch: 4})
	r.LogChanged(r.now)
	r.now += event.Second
	fetchFrom(r, 4, 4, 1) // the leader's log end one second ago
	want := []quorum.Replica{
		{ID: id(1), IsVoter: true, End: 1, LastFetch: r.now, LastCaughtUp: r.now},
		{ID: id(2), IsVoter: true, End: 1, LastFetch: begun, LastCaughtUp: begun},
		{ID: id(4), IsVoter: false, End: 1, LastFetch: r.now, LastCaughtUp: begun + event.Second},
	}
	if got := r.Replicas(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A voter that has failed since its last fetch could leave the quorum without a majority.
func TestAddVoter_HeldFetchIsNotContact(t *testing.T) {
	r, _ := newEstablishedLeader(t, 1)
	fetchFrom(r, 4, 4, 1)
	r.RetryFetch(2*r.cfg.FetchTimeout, event.Packet{
		Cluster: r.cfg.Cluster, From: id(4), To: r.cfg.Self,
		Message: event.QuorumFetch{CurrentLeaderEpoch: r.hard.Epoch, FetchOffset: 1, LastFetchedEpoch: 4},
	})
	if _, code, reason := r.AddVoter(r.now, id(4)); code != event.CodeRequestTimedOut {
		t.Errorf("got code %d, %q, want a rejection", code, reason)
	}
}
