package raft

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Each test in this file checks one statement of the Raft paper, the thesis or a KIP against a single state machine.

// newTestRaft returns node 1 of n voters, with one flushed record for each of the given epochs.
func newTestRaft(n int, hard HardState, epochs ...int32) (*Raft, *memLog) {
	b := &memLog{}
	for _, e := range epochs {
		b.recs = append(b.recs, rec{epoch: e})
	}
	b.disk = b.recs
	w := world{bootstrapVoters: 1<<n - 1}
	r := New(0, w.config(&node{id: id(1)}), hard, b, 0)
	r.finish()
	return r, b
}

// receiveFrom delivers a message to node 1.
func receiveFrom(r *Raft, from int, m event.QuorumMessage) []Output {
	return slices.Clone(r.Receive(r.now, event.Packet{Cluster: r.cfg.Cluster, From: id(from), To: id(1), Message: m}))
}

// sync makes the newest hard state durable.
func sync(r *Raft) []Output { return slices.Clone(r.Persisted(r.now, r.generation)) }

// sent returns the messages in outputs.
func sent(outputs []Output) (messages []event.QuorumMessage) {
	for _, o := range outputs {
		if o.Kind == Send {
			messages = append(messages, o.Packet.Message)
		}
	}
	return messages
}

// elect makes node 1 leader of the next epoch and appends the epoch's first record without flushing it.
func elect(t *testing.T, r *Raft, b *memLog) {
	t.Helper()
	r.Tick(r.timers.At(electionTimer))
	for i := 2; r.role == Prospective; i++ {
		receiveFrom(r, i, event.VoteReply{
			ReplicaEpoch: r.hard.Epoch, PreVote: true, VoteGranted: true,
			Leader: event.Leader{Node: event.NoNode, Epoch: r.hard.Epoch},
		})
	}
	sync(r)
	for i := 2; r.role == Candidate; i++ {
		receiveFrom(r, i, event.VoteReply{
			ReplicaEpoch: r.hard.Epoch, VoteGranted: true,
			Leader: event.Leader{Node: event.NoNode, Epoch: r.hard.Epoch},
		})
	}
	if r.role != Leader {
		t.Fatalf("got role %v, want Leader", r.role)
	}
	b.recs = append(slices.Clip(b.recs), rec{epoch: r.hard.Epoch})
	r.LogChanged(r.now)
}

// fetchFrom delivers a fetch from node i, whose log ends at offset end in epoch last.
func fetchFrom(r *Raft, i int, last int32, end int64) []Output {
	return receiveFrom(r, i, event.QuorumFetch{
		CurrentLeaderEpoch: r.hard.Epoch, FetchOffset: end, LastFetchedEpoch: last,
	})
}

// Raft 5.1: "If a candidate or leader discovers that its term is out of date, it immediately reverts to follower
// state." Here it knows no leader yet. "If a server receives a request with a stale term number, it rejects the
// request."
func TestSection5_1_LargerEpochsEndRoles(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 4}, 4)
	elect(t, r, b)
	outputs := receiveFrom(r, 2, event.QuorumEpochReply{
		RequestEpoch: 5, Leader: event.Leader{Node: event.NoNode, Epoch: 7},
	})
	if r.role != Unattached || r.hard.Epoch != 7 || len(outputs) != 1 || outputs[0].Kind != Persist {
		t.Errorf("got %v in epoch %d with %v, want Unattached in epoch 7 with one Persist",
			r.role, r.hard.Epoch, outputs)
	}
	sync(r)
	got := sent(receiveFrom(r, 2, event.Vote{ReplicaEpoch: 6, LastOffsetEpoch: 6, LastOffset: 99}))
	want := event.VoteReply{
		ErrorCode: event.CodeFencedLeaderEpoch, ReplicaEpoch: 6, Leader: event.Leader{Node: event.NoNode, Epoch: 7},
	}
	if len(got) != 1 || got[0] != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Raft 5.2: "Each server will vote for at most one candidate in a given term, on a first-come-first-served basis."
// The same candidate may be granted the vote again.
func TestSection5_2_OneVoteInAnEpoch(t *testing.T) {
	r, _ := newTestRaft(3, HardState{Epoch: 4})
	for _, c := range []struct {
		from    int
		granted bool
	}{{2, true}, {3, false}, {2, true}} {
		outputs := append(receiveFrom(r, c.from, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: -1}), sync(r)...)
		got := sent(outputs)
		if len(got) != 1 || got[0].(event.VoteReply).VoteGranted != c.granted {
			t.Errorf("unexpected response to node %d: %v", c.from, got)
		}
	}
	if r.hard.Vote != id(2) {
		t.Errorf("voted for %v, want node 2", r.hard.Vote)
	}
}

// A delayed vote does not count in a later epoch.
func TestSection5_2_VotesOfOlderEpochsDoNotCount(t *testing.T) {
	r, _ := newTestRaft(3, HardState{Epoch: 4})
	noLeader := func(epoch int32) event.Leader { return event.Leader{Node: event.NoNode, Epoch: epoch} }
	for epoch := range int32(2) {
		for r.role != Candidate || r.hard.Epoch != 5+epoch {
			r.Tick(r.timers.At(electionTimer))
			receiveFrom(r, 3, event.VoteReply{
				ReplicaEpoch: 4 + epoch, PreVote: true, VoteGranted: true, Leader: noLeader(4 + epoch),
			})
		}
		sync(r)
	}
	receiveFrom(r, 2,
		event.VoteReply{ReplicaEpoch: 5, VoteGranted: true, Leader: noLeader(5)})
	if r.role != Candidate {
		t.Errorf("vote of epoch 5 in epoch 6: got role %v, want Candidate", r.role)
	}
	receiveFrom(r, 2, event.VoteReply{ReplicaEpoch: 6, VoteGranted: true, Leader: noLeader(6)})
	if r.role != Leader {
		t.Errorf("two votes in epoch 6: got role %v, want Leader", r.role)
	}
}

// Raft, figure 2: "Updated on stable storage before responding to RPCs", E-2 and E-9. Even a sole voter becomes
// leader only once its own vote is durable.
func TestFigure2_VotesAreDurableBeforeTheyCount(t *testing.T) {
	r, _ := newTestRaft(3, HardState{Epoch: 4})
	if got := sent(receiveFrom(r, 2, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: -1})); len(got) > 0 {
		t.Errorf("sent %v before the vote was durable", got)
	}
	if got := sent(sync(r)); len(got) != 1 || !got[0].(event.VoteReply).VoteGranted {
		t.Errorf("got %v, want a granted vote", got)
	}

	r, _ = newTestRaft(1, HardState{Epoch: 4})
	r.Tick(0)
	if r.role != Candidate {
		t.Errorf("sole voter before its vote is durable: got %v, want Candidate", r.role)
	}
	sync(r)
	if r.role != Leader {
		t.Errorf("sole voter: got %v, want Leader", r.role)
	}
}

// Raft 5.3: a diverged follower truncates to the last epoch and offset that it shares with the leader. In KIP-595 the
// leader reports an epoch's end offset, from which the follower derives the truncation offset.
func TestSection5_3_LogsAreMadeToMatch(t *testing.T) {
	for _, c := range []struct {
		name   string
		epochs []int32 // the follower's log
		epoch  int32   // diverging epoch in the response
		end    int64
		want   int64
	}{
		{"epoch is longer on the follower", []int32{1, 1, 1}, 1, 2, 2},
		{"epoch is longer on the leader", []int32{1, 1, 3, 3}, 1, 9, 2},
		{"epoch is unknown to the follower", []int32{1, 1, 3, 3}, 2, 5, 2},
		{"no epoch is shared", []int32{3, 3}, -1, 0, 0},
	} {
		r, b := newTestRaft(3, HardState{Epoch: 4}, c.epochs...)
		receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
		outputs := receiveFrom(r, 2, event.QuorumFetchReply{
			RequestEpoch: 4, FetchOffset: b.End(), LastFetchedEpoch: b.LastEpoch(), Diverging: true,
			DivergingEpoch: c.epoch,
			DivergingEnd:   c.end, HighWatermark: 9, Leader: event.Leader{Node: 2, Epoch: 4},
		})
		if len(outputs) != 1 || outputs[0].Kind != Truncate || outputs[0].Offset != c.want {
			t.Errorf("%s: got %v, want truncation to %d", c.name, outputs, c.want)
		}
	}
}

// Raft 5.4.1: "If the logs have last entries with different terms, then the log with the later term is more
// up-to-date. If the logs end with the same term, then whichever log is longer is more up-to-date."
func TestSection5_4_1_TheLaterEpochComesBeforeTheLongerLog(t *testing.T) {
	for _, c := range []struct {
		epoch   int32
		end     int64
		granted bool
	}{{2, 9, false}, {3, 1, false}, {3, 2, true}, {3, 3, true}, {4, 1, true}} {
		for _, pre := range []bool{false, true} {
			r, _ := newTestRaft(3, HardState{Epoch: 4}, 1, 3)
			outputs := append(receiveFrom(r, 2,
				event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: c.epoch, LastOffset: c.end, PreVote: pre}), sync(r)...)
			if got := sent(outputs); len(got) != 1 || got[0].(event.VoteReply).VoteGranted != c.granted {
				t.Errorf("a log that ends at (%d, %d), pre-vote %t: %v", c.epoch, c.end, pre, got)
			}
		}
	}
}

// Raft 5.4.2, figure 8: "Only log entries from the leader's current term are committed by counting replicas; once an
// entry from the current term has been committed in this way, then all prior entries are committed indirectly."
func TestSection5_4_2_OnlyOwnEpochsAreCommittedByCounting(t *testing.T) {
	r, b := newTestRaft(5, HardState{Epoch: 3}, 1, 2)
	elect(t, r, b) // the log is now 1, 2, 4: figure 8 (c)
	b.disk = b.recs
	r.LogChanged(0)
	for _, i := range []int{2, 3, 4, 5} {
		fetchFrom(r, i, 2, 2) // every voter has the record of epoch 2
	}
	if r.hw != 0 {
		t.Errorf("got high watermark %d from replicas of epoch 2, want 0", r.hw)
	}
	fetchFrom(r, 2, 4, 3)
	fetchFrom(r, 3, 4, 3)
	if r.hw != 3 {
		t.Errorf("got high watermark %d, want 3", r.hw)
	}
}

// Thesis 10.2.1: "The leader may even commit an entry before it has been written to its own disk, if a majority of
// followers have written it to their disks". The leader's unflushed copy does not count (E-9).
func TestThesis10_2_1_TheLeaderCountsWhatItFlushed(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 3})
	elect(t, r, b)
	fetchFrom(r, 2, 4, 1)
	if r.hw != 0 {
		t.Errorf("one durable copy: got high watermark %d, want 0", r.hw)
	}
	fetchFrom(r, 3, 4, 1)
	if r.hw != 1 {
		t.Errorf("two durable copies: got high watermark %d, want 1", r.hw)
	}
}

// Thesis 6.2: "A leader in Raft steps down if an election timeout elapses without a successful round of heartbeats to
// a majority of its cluster." In KIP-595, fetches serve as heartbeats.
func TestThesis6_2_ALeaderWithoutItsMajorityStepsDown(t *testing.T) {
	r, b := newTestRaft(5, HardState{Epoch: 3})
	elect(t, r, b)
	at := r.timers.At(fetchTimer)
	r.now = at - 1
	fetchFrom(r, 2, -1, 0)
	r.Tick(at - 1)
	fetchFrom(r, 3, -1, 0)
	if r.timers.At(fetchTimer) <= at {
		t.Error("contact with a majority did not reset the fetch timeout")
	}
	at = r.timers.At(fetchTimer)
	r.now = at - 1
	fetchFrom(r, 2, -1, 0)
	fetchFrom(r, 2, -1, 0)
	r.Tick(at)
	if r.role != Resigned {
		t.Errorf("one of four followers in contact: got %v, want Resigned", r.role)
	}
}

// Thesis 3.10: the leader stops accepting records and transfers leadership to a caught-up voter.
func TestThesis3_10_MostCaughtUpVoterIsSuccessor(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 3})
	elect(t, r, b)
	fetchFrom(r, 3, 4, 1)
	fetchFrom(r, 2, -1, 0)
	outputs := r.Resign(0)
	if _, leads := r.Leads(); leads {
		t.Error("still leader after Resign")
	}
	for _, m := range sent(outputs) {
		if end := m.(event.EndQuorumEpoch); !slices.Equal(end.PreferredSuccessors, []event.NodeID{3, 2}) {
			t.Errorf("%v", end)
		}
	}
	for first, want := range map[event.NodeID]Role{1: Prospective, 3: Unattached} {
		r, _ := newTestRaft(3, HardState{Epoch: 4})
		receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
		receiveFrom(r, 2,
			event.EndQuorumEpoch{LeaderEpoch: 4, PreferredSuccessors: []event.NodeID{first, 3}})
		if r.role != want {
			t.Errorf("unexpected role %v when the first successor is %d", r.role, first)
		}
	}
}

// Delayed messages and leader hints must not reinstate a leader that resigned.
func TestThesis3_10_AResignedLeaderStaysResigned(t *testing.T) {
	r, _ := newTestRaft(3, HardState{Epoch: 4})
	receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	receiveFrom(r, 2, event.EndQuorumEpoch{LeaderEpoch: 4, PreferredSuccessors: []event.NodeID{3, 1}})
	receiveFrom(r, 2, event.QuorumFetchReply{
		RequestEpoch: 4, LastFetchedEpoch: -1, Leader: event.Leader{Node: 2, Epoch: 4},
	})
	receiveFrom(r, 3, event.QuorumEpochReply{RequestEpoch: 4, Leader: event.Leader{Node: 2, Epoch: 4}})
	receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	if r.role != Unattached {
		t.Errorf("got role %v, want Unattached", r.role)
	}
	receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 5})
	if r.role != Follower {
		t.Errorf("next epoch: got role %v, want Follower", r.role)
	}
}

// Thesis 9.6, KIP-996: a node in contact with a leader rejects pre-votes, so a rejoining node cannot disrupt the
// cluster. A pre-vote never changes the receiver's state, even if it has a higher epoch (E-8).
func TestThesis9_6_PreVoteIsNotDisruptive(t *testing.T) {
	req := event.Vote{ReplicaEpoch: 8, LastOffsetEpoch: 9, LastOffset: 99, PreVote: true}
	for role, granted := range map[Role]bool{
		Unattached: true, Voted: true, Prospective: true, Candidate: true, Resigned: true,
		Leader: false, Follower: false, Observer: false,
	} {
		r := inRole(role)
		before := r.state()
		got := sent(receiveFrom(r, 2, req))
		if len(got) != 1 || got[0].(event.VoteReply).VoteGranted != granted || r.state() != before {
			t.Errorf("%v: %v, from %s to %s", role, got, before, r.state())
		}
	}
}

// KIP-595, "Fetch": the leader sends a diverged follower the end of the largest epoch that they may share, and does
// not record its progress.
func TestKIP595_DivergingLogsDoNotCount(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 5}, 1, 1, 4)
	elect(t, r, b)
	b.disk = b.recs
	for _, c := range []struct {
		last      int32
		end       int64
		diverging bool
		epoch     int32
		at        int64
	}{
		{3, 3, true, 1, 2}, {4, 5, true, 4, 3}, {0, 1, true, -1, 0}, {1, 2, false, 0, 0}, {-1, 0, false, 0, 0},
	} {
		a := sent(fetchFrom(r, 2, c.last, c.end))[0].(event.QuorumFetchReply)
		if a.Diverging != c.diverging || a.DivergingEpoch != c.epoch || a.DivergingEnd != c.at {
			t.Errorf("(%d, %d): %v", c.last, c.end, a)
		}
		if end := r.voterByNode(2).end; c.diverging && end > 0 {
			t.Errorf("diverged fetch (%d, %d) was recorded as progress to %d", c.last, c.end, end)
		}
	}
}

// KIP-595, "Fetch": "the follower must never truncate below its high watermark"; KAFKA-12460. It halts instead (E-7).
func TestKIP595_NeverTruncatesCommittedRecords(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 4}, 4, 4)
	receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	a := event.QuorumFetchReply{
		RequestEpoch: 4, FetchOffset: 2, LastFetchedEpoch: 4, HighWatermark: 2, Leader: event.Leader{Node: 2, Epoch: 4},
	}
	receiveFrom(r, 2, a)
	a.Diverging, a.DivergingEpoch, a.DivergingEnd = true, 4, 1
	outputs := receiveFrom(r, 2, a)
	if !slices.ContainsFunc(outputs, func(o Output) bool { return o.Kind == Halt }) || b.End() != 2 {
		t.Errorf("truncation to 1 with high watermark 2: got %v, want Halt", outputs)
	}
	if got := receiveFrom(r, 3, event.Vote{ReplicaEpoch: 9, LastOffsetEpoch: 9, LastOffset: 9}); len(got) > 0 ||
		r.NextDeadline() != event.Never {
		t.Errorf("still active after halting: %v", got)
	}
}

// KIP-853: a voter is identified by node and directory. Vote requests with the wrong directory or cluster are
// rejected. A node with a new disk may fetch, but does not count toward the high watermark.
func TestKIP853_VoterIDIncludesDirectory(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 3})
	elect(t, r, b)
	b.disk = b.recs
	wiped := event.VoterID{Node: 2, Directory: event.UUID{99}}
	for _, c := range []struct {
		p    event.Packet
		code event.Code
	}{
		{event.Packet{Cluster: event.UUID{1}, From: id(2), To: id(1), Message: event.Vote{ReplicaEpoch: 9}},
			event.CodeInconsistentClusterID},
		{event.Packet{Cluster: r.cfg.Cluster, From: id(2), To: event.VoterID{Node: 1, Directory: event.UUID{99}},
			Message: event.Vote{ReplicaEpoch: 9}}, event.CodeInvalidVoterKey},
		{event.Packet{Cluster: r.cfg.Cluster, From: wiped, To: id(1), Message: event.Vote{ReplicaEpoch: 9}},
			event.CodeInconsistentVoterSet},
	} {
		got := sent(r.Receive(0, c.p))
		if len(got) != 1 || got[0].(event.VoteReply).ErrorCode != c.code || r.role != Leader {
			t.Errorf("%v: got %v as %v, want a rejection as Leader", c.p, got, r.role)
		}
	}
	f := event.QuorumFetch{CurrentLeaderEpoch: 4, FetchOffset: 1, LastFetchedEpoch: 4}
	got := sent(r.Receive(0, event.Packet{Cluster: r.cfg.Cluster, From: wiped, To: id(1), Message: f}))
	if len(got) != 1 || got[0].(event.QuorumFetchReply).ErrorCode != event.CodeNone || r.hw != 0 {
		t.Errorf("an observer's fetch: %v, high watermark %d", got, r.hw)
	}
}

// After a disk replacement, other nodes may still name this node as voter or leader. It must not fetch from itself.
func TestKIP853_ReplacedDiskFetchesFromOthers(t *testing.T) {
	r := inRole(Observer)
	r.voters = append(r.voters, newPeer(event.VoterID{Node: 1, Directory: event.UUID{99}}))
	outputs := receiveFrom(r, 2, event.QuorumEpochReply{Leader: event.Leader{Node: 1, Epoch: 6}})
	outputs = append(outputs, sync(r)...)
	for range 100 {
		outputs = append(outputs, r.Tick(r.NextDeadline())...)
	}
	fetches := 0
	for _, o := range outputs {
		if o.Kind != Send {
			continue
		}
		fetches++
		if o.Packet.To.Node == 1 {
			t.Fatalf("%v", o)
		}
	}
	if fetches < 100 {
		t.Errorf("sent %d fetches, want at least 100", fetches)
	}
}

// Any node may fetch, so the offset must be validated.
func TestFetch_RejectsNegativeOffset(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 3})
	elect(t, r, b)
	if a := sent(fetchFrom(r, 2, -1, -1))[0].(event.QuorumFetchReply); a.ErrorCode != event.CodeOffsetOutOfRange {
		t.Errorf("%v", a)
	}
}

// WAL7: a node whose hard state is unreadable or older than its log does not vote, run for election or acknowledge
// records, because an epoch or vote that it lost might forbid that (E-6).
func TestLostHardState_OnlyObserves(t *testing.T) {
	for name, hard := range map[string]HardState{"unreadable": {Lost: true}, "older than the log": {Epoch: 3}} {
		r, _ := newTestRaft(3, hard, 4)
		if got := sent(append(receiveFrom(r, 2, event.Vote{ReplicaEpoch: 9, LastOffsetEpoch: 9}),
			sync(r)...)); got[0].(event.VoteReply).VoteGranted {
			t.Errorf("%s: granted a vote", name)
		}
		got := sent(append(receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 9}), sync(r)...))
		if r.role != Observer || r.timers.At(electionTimer) != event.Never || len(got) != 2 {
			t.Errorf("%s: got %v with %v, want Observer with two messages", name, r.role, got)
		}
		if !r.hard.Lost {
			t.Errorf("%s: hard state %v is not marked as lost", name, r.hard)
		}
	}
}

// A follower times out, votes for another node in the same epoch, returns to the leader, and then receives an old
// fetch response. It must ignore it, because the caller no longer has the records once the vote is durable.
func TestAppend_IsNeverHeldBack(t *testing.T) {
	r, _ := newTestRaft(3, HardState{Epoch: 4})
	receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	r.Tick(r.timers.At(fetchTimer))
	receiveFrom(r, 3, event.Vote{ReplicaEpoch: 4, LastOffsetEpoch: -1})
	receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	outputs := append(receiveFrom(r, 2, event.QuorumFetchReply{RequestEpoch: 4, LastFetchedEpoch: -1,
		Leader: event.Leader{Node: 2, Epoch: 4}}), sync(r)...)
	if r.role != Follower || slices.ContainsFunc(outputs, func(o Output) bool { return o.Kind == Append }) {
		t.Errorf("got %v with %v, want Follower without Append", r.role, outputs)
	}
}

// The outbox stays bounded while the disk hangs, and the held vote is sent when the write completes.
func TestOutbox_StaysSmallWhileTheDiskHangs(t *testing.T) {
	r, _ := newTestRaft(3, HardState{Epoch: 4})
	receiveFrom(r, 2, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: -1})
	for range 10_000 {
		receiveFrom(r, 3, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: -1, PreVote: true})
		r.Tick(r.NextDeadline())
	}
	if len(r.held) > 100 {
		t.Errorf("%d outputs are held, want at most 100", len(r.held))
	}
	if got := sent(sync(r)); len(got) == 0 || !got[0].(event.VoteReply).VoteGranted {
		t.Errorf("after the write: got %v, want a granted vote", got)
	}
}
