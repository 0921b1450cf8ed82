package raft

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The tests of this file are sentences of the papers, with the section that they are from. Each sets up one machine, gives it one
// input, and looks at what it orders.

// lone is machine 1 of n voters, in the epoch of its hard state, with records of the epochs given, all of them flushed.
func lone(n int, hard HardState, epochs ...int32) (*Raft, *book) {
	b := &book{}
	for _, e := range epochs {
		b.recs = append(b.recs, rec{epoch: e})
	}
	b.disk = b.recs
	w := world{founders: 1<<n - 1}
	r := New(0, w.config(&node{id: id(1)}), hard, b, 0)
	r.finish()
	return r, b
}

// tell gives machine 1 a message of another voter.
func tell(r *Raft, from int, m event.QuorumMessage) []Output {
	return slices.Clone(r.Receive(r.now, event.Packet{Cluster: r.cfg.Cluster, From: id(from), To: id(1), Message: m}))
}

// sync makes the newest hard state durable.
func sync(r *Raft) []Output { return slices.Clone(r.Persisted(r.now, r.generation)) }

// sent are the messages among orders.
func sent(orders []Output) (messages []event.QuorumMessage) {
	for _, o := range orders {
		if o.Kind == Send {
			messages = append(messages, o.Packet.Message)
		}
	}
	return messages
}

// elect makes machine 1 the leader of the next epoch, and appends the record that opens it, not flushed.
func elect(t *testing.T, r *Raft, b *book) {
	t.Helper()
	r.Tick(r.timers.At(election))
	for i := 2; r.role == Prospective; i++ {
		tell(r, i, event.VoteReply{ReplicaEpoch: r.hard.Epoch, PreVote: true, VoteGranted: true, Leader: event.Leader{Node: event.NoNode, Epoch: r.hard.Epoch}})
	}
	sync(r)
	for i := 2; r.role == Candidate; i++ {
		tell(r, i, event.VoteReply{ReplicaEpoch: r.hard.Epoch, VoteGranted: true, Leader: event.Leader{Node: event.NoNode, Epoch: r.hard.Epoch}})
	}
	if r.role != Leader {
		t.Fatalf("1 is %v", r.role)
	}
	b.recs = append(slices.Clip(b.recs), rec{epoch: r.hard.Epoch})
	r.LogMoved(r.now)
}

// fetched says that voter i has everything below end, whose last record is of epoch last.
func fetched(r *Raft, i int, last int32, end int64) []Output {
	return tell(r, i, event.QuorumFetch{CurrentLeaderEpoch: r.hard.Epoch, FetchOffset: end, LastFetchedEpoch: last})
}

// Raft 5.1: "If a candidate or leader discovers that its term is out of date, it immediately reverts to follower state." Here it
// knows no leader yet. "If a server receives a request with a stale term number, it rejects the request."
func TestSection5_1_LargerEpochsEndRoles(t *testing.T) {
	r, b := lone(3, HardState{Epoch: 4}, 4)
	elect(t, r, b)
	orders := tell(r, 2, event.QuorumEpochReply{AskedEpoch: 5, Leader: event.Leader{Node: event.NoNode, Epoch: 7}})
	if r.role != Unattached || r.hard.Epoch != 7 || len(orders) != 1 || orders[0].Kind != Persist {
		t.Errorf("1 is %v in epoch %d, after %v", r.role, r.hard.Epoch, orders)
	}
	sync(r)
	got := sent(tell(r, 2, event.Vote{ReplicaEpoch: 6, LastOffsetEpoch: 6, LastOffset: 99}))
	want := event.VoteReply{ErrorCode: event.CodeFencedLeaderEpoch, ReplicaEpoch: 6, Leader: event.Leader{Node: event.NoNode, Epoch: 7}}
	if len(got) != 1 || got[0] != want {
		t.Errorf("answered %v, want %v", got, want)
	}
}

// Raft 5.2: "Each server will vote for at most one candidate in a given term, on a first-come-first-served basis." Repeating the
// answer is no second vote.
func TestSection5_2_OneVoteInAnEpoch(t *testing.T) {
	r, _ := lone(3, HardState{Epoch: 4})
	for _, c := range []struct {
		from    int
		granted bool
	}{{2, true}, {3, false}, {2, true}} {
		orders := append(tell(r, c.from, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: -1}), sync(r)...)
		got := sent(orders)
		if len(got) != 1 || got[0].(event.VoteReply).VoteGranted != c.granted {
			t.Errorf("to %d: %v", c.from, got)
		}
	}
	if r.hard.Vote != id(2) {
		t.Errorf("voted for %v", r.hard.Vote)
	}
}

// A vote is for one epoch: an answer that was long under way does not count in the next one.
func TestSection5_2_VotesOfOlderEpochsDoNotCount(t *testing.T) {
	r, _ := lone(3, HardState{Epoch: 4})
	nobody := func(epoch int32) event.Leader { return event.Leader{Node: event.NoNode, Epoch: epoch} }
	for epoch := range int32(2) {
		for r.role != Candidate || r.hard.Epoch != 5+epoch {
			r.Tick(r.timers.At(election))
			tell(r, 3, event.VoteReply{ReplicaEpoch: 4 + epoch, PreVote: true, VoteGranted: true, Leader: nobody(4 + epoch)})
		}
		sync(r)
	}
	if tell(r, 2, event.VoteReply{ReplicaEpoch: 5, VoteGranted: true, Leader: nobody(5)}); r.role != Candidate {
		t.Errorf("in epoch 6, with a vote of epoch 5, 1 is %v", r.role)
	}
	if tell(r, 2, event.VoteReply{ReplicaEpoch: 6, VoteGranted: true, Leader: nobody(6)}); r.role != Leader {
		t.Errorf("in epoch 6, with two votes, 1 is %v", r.role)
	}
}

// Raft, figure 2: "Updated on stable storage before responding to RPCs", E-2 and E-9. A candidate's own vote is no exception: even the
// only voter leads when its vote is durable.
func TestFigure2_VotesAreDurableBeforeTheyCount(t *testing.T) {
	r, _ := lone(3, HardState{Epoch: 4})
	if got := sent(tell(r, 2, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: -1})); len(got) > 0 {
		t.Errorf("answered %v with a vote that a crash takes back", got)
	}
	if got := sent(sync(r)); len(got) != 1 || !got[0].(event.VoteReply).VoteGranted {
		t.Errorf("answered %v", got)
	}

	r, _ = lone(1, HardState{Epoch: 4})
	r.Tick(0)
	if r.role != Candidate {
		t.Errorf("the only voter is %v before its vote is durable", r.role)
	}
	if sync(r); r.role != Leader {
		t.Errorf("the only voter is %v", r.role)
	}
}

// Raft 5.3: a follower whose log has other records than the leader's loses them, down to the last epoch and offset that both agree
// on. KIP-595 has the leader say where an epoch ends, and the follower look for the place.
func TestSection5_3_LogsAreMadeToMatch(t *testing.T) {
	for _, c := range []struct {
		name   string
		epochs []int32 // of the follower's log
		epoch  int32   // the answer: this epoch ends there
		end    int64
		want   int64
	}{
		{"the epoch went on here", []int32{1, 1, 1}, 1, 2, 2},
		{"the epoch went on there", []int32{1, 1, 3, 3}, 1, 9, 2},
		{"the epoch is not known here", []int32{1, 1, 3, 3}, 2, 5, 2},
		{"no epoch is shared", []int32{3, 3}, -1, 0, 0},
	} {
		r, b := lone(3, HardState{Epoch: 4}, c.epochs...)
		tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
		orders := tell(r, 2, event.QuorumFetchReply{
			AskedEpoch: 4, FetchOffset: b.End(), LastFetchedEpoch: b.LastEpoch(), Diverging: true, DivergingEpoch: c.epoch,
			DivergingEnd: c.end, HighWatermark: 9, Leader: event.Leader{Node: 2, Epoch: 4},
		})
		if len(orders) != 1 || orders[0].Kind != Truncate || orders[0].Offset != c.want {
			t.Errorf("%s: %v, want a cut to %d", c.name, orders, c.want)
		}
	}
}

// Raft 5.4.1: "If the logs have last entries with different terms, then the log with the later term is more up-to-date. If the logs
// end with the same term, then whichever log is longer is more up-to-date."
func TestSection5_4_1_TheLaterEpochComesBeforeTheLongerLog(t *testing.T) {
	for _, c := range []struct {
		epoch   int32
		end     int64
		granted bool
	}{{2, 9, false}, {3, 1, false}, {3, 2, true}, {3, 3, true}, {4, 1, true}} {
		for _, pre := range []bool{false, true} {
			r, _ := lone(3, HardState{Epoch: 4}, 1, 3)
			orders := append(tell(r, 2, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: c.epoch, LastOffset: c.end, PreVote: pre}), sync(r)...)
			if got := sent(orders); len(got) != 1 || got[0].(event.VoteReply).VoteGranted != c.granted {
				t.Errorf("a log that ends at (%d, %d), pre-vote %t: %v", c.epoch, c.end, pre, got)
			}
		}
	}
}

// Raft 5.4.2, figure 8: "Only log entries from the leader's current term are committed by counting replicas; once an entry from the
// current term has been committed in this way, then all prior entries are committed indirectly."
func TestSection5_4_2_OnlyOwnEpochsAreCommittedByCounting(t *testing.T) {
	r, b := lone(5, HardState{Epoch: 3}, 1, 2)
	elect(t, r, b) // the log is now 1, 2, 4: figure 8 (c)
	b.disk = b.recs
	r.LogMoved(0)
	for _, i := range []int{2, 3, 4, 5} {
		fetched(r, i, 2, 2) // everybody has the record of epoch 2
	}
	if r.hw != 0 {
		t.Errorf("committed below %d by counting copies of epoch 2", r.hw)
	}
	fetched(r, 2, 4, 3)
	if fetched(r, 3, 4, 3); r.hw != 3 {
		t.Errorf("committed below %d, a majority has 3 records", r.hw)
	}
}

// Thesis 10.2.1: "The leader may even commit an entry before it has been written to its own disk, if a majority of followers have
// written it to their disks"; and what it did not write itself does not count (E-9).
func TestThesis10_2_1_TheLeaderCountsWhatItFlushed(t *testing.T) {
	r, b := lone(3, HardState{Epoch: 3})
	elect(t, r, b)
	if fetched(r, 2, 4, 1); r.hw != 0 {
		t.Errorf("committed below %d with one copy on a disk", r.hw)
	}
	if fetched(r, 3, 4, 1); r.hw != 1 {
		t.Errorf("committed below %d with two copies on disks", r.hw)
	}
}

// Thesis 6.2: "A leader in Raft steps down if an election timeout elapses without a successful round of heartbeats to a majority of
// its cluster." KIP-595 has it count who fetches.
func TestThesis6_2_ALeaderWithoutItsMajorityStepsDown(t *testing.T) {
	r, b := lone(5, HardState{Epoch: 3})
	elect(t, r, b)
	at := r.timers.At(contact)
	r.now = at - 1
	fetched(r, 2, -1, 0)
	r.Tick(at - 1)
	if fetched(r, 3, -1, 0); r.timers.At(contact) <= at {
		t.Error("two of four followers and the leader are a majority, and did not prolong its time")
	}
	at = r.timers.At(contact)
	r.now = at - 1
	fetched(r, 2, -1, 0)
	fetched(r, 2, -1, 0)
	if r.Tick(at); r.role != Resigned {
		t.Errorf("a leader with one follower is %v", r.role)
	}
}

// Thesis 3.10: leadership goes to another server, whose log is as long as the leader's; the leader takes no more records meanwhile.
func TestThesis3_10_WhoHasMostOfTheLogSucceeds(t *testing.T) {
	r, b := lone(3, HardState{Epoch: 3})
	elect(t, r, b)
	fetched(r, 3, 4, 1)
	fetched(r, 2, -1, 0)
	orders := r.Resign(0)
	if _, leads := r.Leads(); leads {
		t.Error("it leads on")
	}
	for _, m := range sent(orders) {
		if end := m.(event.EndQuorumEpoch); !slices.Equal(end.PreferredSuccessors, []event.NodeID{3, 2}) {
			t.Errorf("%v", end)
		}
	}
	for first, want := range map[event.NodeID]Role{1: Prospective, 3: Unattached} {
		r, _ := lone(3, HardState{Epoch: 4})
		tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
		if tell(r, 2, event.EndQuorumEpoch{LeaderEpoch: 4, PreferredSuccessors: []event.NodeID{first, 3}}); r.role != want {
			t.Errorf("1 is %v, first among the successors is %d", r.role, first)
		}
	}
}

// What a leader said before it resigned may come after that it did. It leads no more in its epoch, whoever names it.
func TestThesis3_10_AResignedLeaderStaysResigned(t *testing.T) {
	r, _ := lone(3, HardState{Epoch: 4})
	tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	tell(r, 2, event.EndQuorumEpoch{LeaderEpoch: 4, PreferredSuccessors: []event.NodeID{3, 1}})
	tell(r, 2, event.QuorumFetchReply{AskedEpoch: 4, LastFetchedEpoch: -1, Leader: event.Leader{Node: 2, Epoch: 4}})
	tell(r, 3, event.QuorumEpochReply{AskedEpoch: 4, Leader: event.Leader{Node: 2, Epoch: 4}})
	if tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4}); r.role != Unattached {
		t.Errorf("1 is %v", r.role)
	}
	if tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 5}); r.role != Follower {
		t.Errorf("in the next epoch 1 is %v", r.role)
	}
}

// Thesis 9.6, KIP-996: who hears from a leader gives no pre-vote, so that a server that was cut off disturbs nobody when it comes back;
// and being asked changes nothing (E-8). An epoch that nobody else has seen is no exception.
func TestThesis9_6_PreVotesDisturbNobody(t *testing.T) {
	ask := event.Vote{ReplicaEpoch: 8, LastOffsetEpoch: 9, LastOffset: 99, PreVote: true}
	for role, granted := range map[Role]bool{
		Unattached: true, Voted: true, Prospective: true, Candidate: true, Resigned: true,
		Leader: false, Follower: false, Observer: false,
	} {
		r := inRole(role)
		before := r.state()
		got := sent(tell(r, 2, ask))
		if len(got) != 1 || got[0].(event.VoteReply).VoteGranted != granted || r.state() != before {
			t.Errorf("%v: %v, from %s to %s", role, got, before, r.state())
		}
	}
}

// KIP-595, "Fetch": the leader answers a follower whose log is no prefix of its own with the end of the largest epoch that both may
// share, and counts nothing of it.
func TestKIP595_DivergingLogsDoNotCount(t *testing.T) {
	r, b := lone(3, HardState{Epoch: 5}, 1, 1, 4)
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
		a := sent(fetched(r, 2, c.last, c.end))[0].(event.QuorumFetchReply)
		if a.Diverging != c.diverging || a.DivergingEpoch != c.epoch || a.DivergingEnd != c.at {
			t.Errorf("(%d, %d): %v", c.last, c.end, a)
		}
		if end := r.voter(2).end; c.diverging && end > 0 {
			t.Errorf("(%d, %d) counts as %d", c.last, c.end, end)
		}
	}
}

// KIP-595, "Fetch": "the follower must never truncate below its high watermark"; Kafka's KAFKA-12460. The machine halts (E-7).
func TestKIP595_NobodyCutsWhatIsCommitted(t *testing.T) {
	r, b := lone(3, HardState{Epoch: 4}, 4, 4)
	tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	a := event.QuorumFetchReply{AskedEpoch: 4, FetchOffset: 2, LastFetchedEpoch: 4, HighWatermark: 2, Leader: event.Leader{Node: 2, Epoch: 4}}
	tell(r, 2, a)
	a.Diverging, a.DivergingEpoch, a.DivergingEnd = true, 4, 1
	orders := tell(r, 2, a)
	if !slices.ContainsFunc(orders, func(o Output) bool { return o.Kind == Halt }) || b.End() != 2 {
		t.Errorf("asked to cut to 1 below the high watermark 2: %v", orders)
	}
	if got := tell(r, 3, event.Vote{ReplicaEpoch: 9, LastOffsetEpoch: 9, LastOffset: 9}); len(got) > 0 || r.NextDeadline() != event.Never {
		t.Errorf("goes on after it halted: %v", got)
	}
}

// KIP-853: a voter is a node and its directory. Who comes back with another disk, or from another cluster, has no vote here; it may
// fetch, and does not count.
func TestKIP853_ADirectoryIsAVoter(t *testing.T) {
	r, b := lone(3, HardState{Epoch: 3})
	elect(t, r, b)
	b.disk = b.recs
	wiped := event.VoterID{Node: 2, Directory: event.UUID{99}}
	for _, c := range []struct {
		p    event.Packet
		code event.Code
	}{
		{event.Packet{Cluster: event.UUID{1}, From: id(2), To: id(1), Message: event.Vote{ReplicaEpoch: 9}}, event.CodeInconsistentClusterID},
		{event.Packet{Cluster: r.cfg.Cluster, From: id(2), To: event.VoterID{Node: 1, Directory: event.UUID{99}}, Message: event.Vote{ReplicaEpoch: 9}}, event.CodeInvalidVoterKey},
		{event.Packet{Cluster: r.cfg.Cluster, From: wiped, To: id(1), Message: event.Vote{ReplicaEpoch: 9}}, event.CodeInconsistentVoterSet},
	} {
		got := sent(r.Receive(0, c.p))
		if len(got) != 1 || got[0].(event.VoteReply).ErrorCode != c.code || r.role != Leader {
			t.Errorf("%v: %v, 1 is %v", c.p, got, r.role)
		}
	}
	f := event.QuorumFetch{CurrentLeaderEpoch: 4, FetchOffset: 1, LastFetchedEpoch: 4}
	got := sent(r.Receive(0, event.Packet{Cluster: r.cfg.Cluster, From: wiped, To: id(1), Message: f}))
	if len(got) != 1 || got[0].(event.QuorumFetchReply).ErrorCode != event.CodeNone || r.hw != 0 {
		t.Errorf("an observer's fetch: %v, high watermark %d", got, r.hw)
	}
}

// A node whose disk was replaced is no voter any more, and the others may still name it: as a voter, even as the leader. It does not ask
// itself.
func TestKIP853_AReplacedDiskAsksOthers(t *testing.T) {
	r := inRole(Observer)
	r.voters = append(r.voters, stranger(event.VoterID{Node: 1, Directory: event.UUID{99}}))
	orders := tell(r, 2, event.QuorumEpochReply{Leader: event.Leader{Node: 1, Epoch: 6}})
	orders = append(orders, sync(r)...)
	for range 100 {
		orders = append(orders, r.Tick(r.NextDeadline())...)
	}
	asked := 0
	for _, o := range orders {
		if o.Kind != Send {
			continue
		}
		if asked++; o.Packet.To.Node == 1 {
			t.Fatalf("%v", o)
		}
	}
	if asked < 100 {
		t.Errorf("asked %d times", asked)
	}
}

// Anybody may fetch, and say anything.
func TestFetch_FromBeforeTheLog(t *testing.T) {
	r, b := lone(3, HardState{Epoch: 3})
	elect(t, r, b)
	if a := sent(fetched(r, 2, -1, -1))[0].(event.QuorumFetchReply); a.ErrorCode != event.CodeOffsetOutOfRange {
		t.Errorf("%v", a)
	}
}

// WAL7: a hard state that cannot be read, or is older than the log, promises nothing: no vote, no candidacy, and no acknowledgement,
// for an epoch that was forgotten may have forbidden it (E-6).
func TestAmnesia_HasNoSay(t *testing.T) {
	for name, hard := range map[string]HardState{"unreadable": {Amnesiac: true}, "older than the log": {Epoch: 3}} {
		r, _ := lone(3, hard, 4)
		if got := sent(append(tell(r, 2, event.Vote{ReplicaEpoch: 9, LastOffsetEpoch: 9}), sync(r)...)); got[0].(event.VoteReply).VoteGranted {
			t.Errorf("%s: votes", name)
		}
		got := sent(append(tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 9}), sync(r)...))
		if r.role != Observer || r.timers.At(election) != event.Never || len(got) != 2 {
			t.Errorf("%s: is %v, with %v", name, r.role, got)
		}
		if !r.hard.Amnesiac {
			t.Errorf("%s: the next start would believe %v", name, r.hard)
		}
	}
}

// Who follows a leader, gives it up, votes for another in the same epoch and hears of the leader again may get an answer from the first
// time. The records that came with it are gone when the vote is durable: so they are not taken.
func TestAppend_IsNeverHeldBack(t *testing.T) {
	r, _ := lone(3, HardState{Epoch: 4})
	tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	r.Tick(r.timers.At(contact))
	tell(r, 3, event.Vote{ReplicaEpoch: 4, LastOffsetEpoch: -1})
	tell(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	orders := append(tell(r, 2, event.QuorumFetchReply{AskedEpoch: 4, LastFetchedEpoch: -1, Leader: event.Leader{Node: 2, Epoch: 4}}), sync(r)...)
	if r.role != Follower || slices.ContainsFunc(orders, func(o Output) bool { return o.Kind == Append }) {
		t.Errorf("1 is %v, with %v", r.role, orders)
	}
}

// A disk may hang for hours while the others ask and time passes. What waits for it stays bounded, and the vote that it waits for is told
// in the end.
func TestOutbox_StaysSmallWhileTheDiskHangs(t *testing.T) {
	r, _ := lone(3, HardState{Epoch: 4})
	tell(r, 2, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: -1})
	for range 10_000 {
		tell(r, 3, event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: -1, PreVote: true})
		r.Tick(r.NextDeadline())
	}
	if len(r.held) > 100 {
		t.Errorf("%d orders wait for the disk", len(r.held))
	}
	if got := sent(sync(r)); len(got) == 0 || !got[0].(event.VoteReply).VoteGranted {
		t.Errorf("told when the disk was done: %v", got)
	}
}
