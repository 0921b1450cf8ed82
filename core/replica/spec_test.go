package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// newTestReplica returns the replica on node 1, with one flushed record for each of the given epochs.
func newTestReplica(epochs ...int32) (*Replica, *memLog) {
	b := &memLog{}
	for i, e := range epochs {
		b.recs = append(b.recs, rec{e, i})
	}
	b.flush(0)
	return New(Config{Self: 1, Lag: event.Second}, b, 0), b
}

// assignment returns an assignment with replicas and ISR {1, 2, 3}, and leader broker epoch 7.
func assignment(leader event.NodeID, leaderEpoch, partitionEpoch int32) event.Assignment {
	nodes := []event.NodeID{1, 2, 3}
	return event.Assignment{
		Leader: leader, LeaderEpoch: leaderEpoch, PartitionEpoch: partitionEpoch, LeaderBrokerEpoch: 7,
		Replicas: nodes, ISR: nodes, Limits: event.TopicLimits{MinInsyncReplicas: 2},
	}
}

// fetchAt returns a fetch from node n, whose flushed log ends at offset end in epoch last.
func fetchAt(n event.NodeID, current, last int32, end int64) FetchState {
	return FetchState{Node: n, BrokerEpoch: 10 + int64(n), ReplicaState: event.ReplicaState{
		LeaderEpoch: current, Offset: end, LastEpoch: last, Flushed: end,
	}}
}

// members builds an ISR from (node, broker epoch) pairs.
func members(of ...int64) (list []event.ISRMember) {
	for i := 0; i < len(of); i += 2 {
		list = append(list, event.ISRMember{Node: event.NodeID(of[i]), BrokerEpoch: of[i+1]})
	}
	return list
}

// fetchWithState returns a fetch from node n with arbitrary state.
func fetchWithState(n event.NodeID, s event.ReplicaState) FetchState {
	return FetchState{Node: n, ReplicaState: s}
}

// responseFrom returns a response from a leader with the given broker epoch.
func responseFrom(by int64, a event.ReplicaResponse) FetchResponse {
	return FetchResponse{LeaderBrokerEpoch: by, ReplicaResponse: a}
}

// appendAndFlush appends n records on the leader and flushes them.
func appendAndFlush(r *Replica, b *memLog, now event.Time, n int) {
	for range n {
		b.recs = append(b.recs, rec{r.Epoch(), len(b.recs)})
	}
	r.OnAppended(now)
	b.flush(0)
	r.OnFlushed()
}

// KIP-320: an older leader epoch gets FENCED_LEADER_EPOCH, and a newer one UNKNOWN_LEADER_EPOCH.
func TestReplica_FencesByLeaderEpoch(t *testing.T) {
	r, _ := newTestReplica(0, 0)
	r.Assign(0, assignment(1, 5, 1), 7)
	for current, want := range map[int32]event.Code{
		-1: event.CodeNone, 4: event.CodeFencedLeaderEpoch, 5: event.CodeNone, 6: event.CodeUnknownLeaderEpoch,
	} {
		if got := r.CheckEpoch(current); got != want {
			t.Errorf("current epoch %d: code %d, want %d", current, got, want)
		}
	}
	if resp := r.OnFollowerFetch(fetchAt(2, 4, 0, 2)); resp.Code != event.CodeFencedLeaderEpoch {
		t.Errorf("fetch of epoch 4: code %d", resp.Code)
	}
	r.Assign(0, assignment(2, 6, 2), 7)
	if got := r.CheckEpoch(6); got != event.CodeNotLeaderOrFollower {
		t.Errorf("follower: code %d", got)
	}
}

// KIP-320: an assignment that is older in either epoch changes nothing.
func TestReplica_IgnoresStaleAssignments(t *testing.T) {
	r, _ := newTestReplica()
	r.Assign(0, assignment(1, 5, 9), 7)
	for _, a := range []event.Assignment{assignment(2, 4, 10), assignment(2, 6, 8), assignment(1, 5, 9)} {
		if r.Assign(0, a, 7) || r.Role() != Leader || r.Epoch() != 5 {
			t.Errorf("applied a stale assignment with leader epoch %d, partition epoch %d",
				a.LeaderEpoch, a.PartitionEpoch)
		}
	}
}

// The leader's epoch exists before its first record. Otherwise followers could not learn where the previous one
// ended.
func TestReplica_EpochStartIsKnownBeforeTheFirstAppend(t *testing.T) {
	r, b := newTestReplica(0, 0, 1)
	r.Assign(0, assignment(1, 4, 1), 7)
	epoch, start, due := r.EpochStart()
	if epoch != 4 || start != 3 || !due {
		t.Fatalf("epoch start (%d, %d) due %v", epoch, start, due)
	}
	for requested, want := range map[int32][2]int64{0: {0, 2}, 1: {1, 3}, 3: {1, 3}, 4: {4, 3}} {
		if e, end := r.EndOffsetFor(requested); int64(e) != want[0] || end != want[1] {
			t.Errorf("end of epoch %d: (%d, %d), want %v", requested, e, end, want)
		}
	}
	appendAndFlush(r, b, 0, 1)
	if _, _, due := r.EpochStart(); due {
		t.Error("epoch start is still due after the first append")
	}
}

// KIP-207: after an election, the latest offset is unavailable until the high watermark reaches the epoch start.
func TestReplica_LatestWaitsForTheEpochStart(t *testing.T) {
	r, _ := newTestReplica(0, 0, 0)
	r.Assign(0, assignment(1, 1, 1), 7)
	if _, code := r.LatestOffset(); code != event.CodeOffsetNotAvailable {
		t.Fatalf("got code %d, want OFFSET_NOT_AVAILABLE", code)
	}
	r.OnFollowerFetch(fetchAt(2, 1, 0, 3))
	r.OnFollowerFetch(fetchAt(3, 1, 0, 3))
	if at, code := r.LatestOffset(); at != 3 || code != event.CodeNone {
		t.Fatalf("got latest offset %d, code %d, want 3 and no error", at, code)
	}
}

// The leader ignores the progress of a diverged follower, and the follower ignores the response's high watermark.
func TestReplica_DivergingFetchIsNoProgress(t *testing.T) {
	r, b := newTestReplica(0, 0)
	r.Assign(0, assignment(1, 2, 1), 7)
	appendAndFlush(r, b, 0, 2)
	r.OnFollowerFetch(fetchAt(3, 2, 2, 4))
	resp := r.OnFollowerFetch(fetchAt(2, 2, 1, 4)) // epoch 1 is unknown here
	if !resp.Diverging || resp.DivergingEpoch != 0 || resp.DivergingEnd != 2 {
		t.Fatalf("got %+v, want divergence at (0, 2)", resp)
	}
	if r.HighWatermark() != 0 {
		t.Fatalf("got high watermark %d, want 0", r.HighWatermark())
	}
	f, _ := newTestReplica(0, 0, 1, 1)
	f.Assign(0, assignment(2, 2, 1), 7)
	o := f.OnFetchResponse(0, responseFrom(9, event.ReplicaResponse{
		LeaderEpoch: 2, Offset: 4, LastEpoch: 1, Diverging: true, DivergingEnd: 2, HighWatermark: 4,
	}), nil)
	if o.Action != Truncate || o.To != 2 || f.HighWatermark() != 0 {
		t.Fatalf("got %+v and high watermark %d, want truncation to 2 and 0", o, f.HighWatermark())
	}
}

// The leader has committed and deleted offsets 0 to 2, which the follower does not know. An electable follower must not
// end below them even briefly, because as leader it would assign them again.
func TestReplica_NoCommonEpochResetsToLeaderStart(t *testing.T) {
	f, _ := newTestReplica(0, 0, 0, 1)
	f.Assign(0, assignment(2, 2, 1), 7)
	o := f.OnFetchResponse(0, responseFrom(9, event.ReplicaResponse{
		LeaderEpoch: 2, Offset: 4, LastEpoch: 1, Diverging: true, DivergingEpoch: -1, DivergingEnd: 3, LogStart: 3,
	}), nil)
	if o.Action != Reset || o.To != 3 {
		t.Fatalf("got %+v, want a reset to offset 3", o)
	}
}

// A follower's high watermark can be ahead of its flush. After an unclean election it has the only copy that counts.
func TestReplica_UncleanLeaderExposesOnlyFlushedRecords(t *testing.T) {
	r, b := newTestReplica(0, 0)
	b.recs = append(b.recs, rec{2, 9})
	r.Assign(0, assignment(2, 2, 1), 7)
	r.UpdateHighWatermark(3)
	a := assignment(1, 3, 1)
	a.Recovering = true
	r.Assign(0, a, 7)
	if r.Role() != Leader || r.HighWatermark() != 2 {
		t.Fatalf("got role %v and high watermark %d, want a leader with 2", r.Role(), r.HighWatermark())
	}
}

// A response for an earlier epoch or a different log end is dropped, even if it calls for truncation.
func TestReplica_DropsStaleResponses(t *testing.T) {
	f, b := newTestReplica(0, 0, 1, 1)
	f.Assign(0, assignment(2, 2, 1), 7)
	diverging := responseFrom(9, event.ReplicaResponse{
		LeaderEpoch: 2, Offset: 4, LastEpoch: 1, Diverging: true, DivergingEnd: 2,
	})
	b.recs, f.knownEnd = append(b.recs, rec{2, 9}), 5 // as after another response
	if o := f.OnFetchResponse(0, diverging, nil); o.Action != Drop {
		t.Errorf("log end changed: got %v, want drop", o.Action)
	}
	b.truncate(3)
	b.recs = append(b.recs, rec{2, 9})
	if o := f.OnFetchResponse(0, diverging, nil); o.Action != Drop {
		t.Errorf("same log end, different last epoch: got %v, want drop", o.Action)
	}
	b.truncate(3)
	b.recs = append(b.recs, rec{1, 9})
	f.Assign(0, assignment(3, 3, 2), 7)
	if o := f.OnFetchResponse(0, diverging, nil); o.Action != Drop {
		t.Errorf("leader epoch changed: got %v, want drop", o.Action)
	}
	f.Assign(0, assignment(1, 4, 3), 7)
	if o := f.OnFetchResponse(0, diverging, nil); o.Action != Drop {
		t.Errorf("now leader: got %v, want drop", o.Action)
	}
}

// REPL7: rather than truncate below its high watermark, a follower stops permanently and describes both logs.
func TestReplica_NeverTruncatesCommittedRecords(t *testing.T) {
	f, _ := newTestReplica(0, 0, 0)
	f.Assign(0, assignment(2, 1, 1), 7)
	f.UpdateHighWatermark(3)
	o := f.OnFetchResponse(0,
		responseFrom(9, event.ReplicaResponse{LeaderEpoch: 1, Offset: 3, Diverging: true, DivergingEnd: 2}), nil)
	if o.Action != Stop || f.Role() != Offline {
		t.Fatalf("got %+v as %s, want stop as offline", o, f.Role())
	}
	for _, what := range []string{"high watermark 3", "[0, 3)", "leader 2", "epoch 0 ends at 2"} {
		if !strings.Contains(o.Reason, what) {
			t.Errorf("%q does not contain %q", o.Reason, what)
		}
	}
	if f.Assign(0, assignment(1, 2, 2), 7) {
		t.Error("accepted an assignment after stopping")
	}
}

// REPL16: an incarnation leads only under epochs granted after its registration.
func TestReplica_DoesNotLeadEpochOfEarlierIncarnation(t *testing.T) {
	r, _ := newTestReplica(0, 5)
	r.Assign(0, assignment(1, 5, 1), 7)
	if r.Role() != Offline {
		t.Errorf("leads epoch 5, which its log holds already")
	}
	r, _ = newTestReplica(0, 0)
	r.Assign(0, assignment(1, 5, 1), 8)
	if r.Role() != Offline {
		t.Errorf("leads epoch 5, which was granted to its predecessor: the log may have lost all of it")
	}
	r.Assign(0, event.Assignment{
		Leader: 1, LeaderEpoch: 6, PartitionEpoch: 2, LeaderBrokerEpoch: 8,
		Replicas: []event.NodeID{1}, ISR: []event.NodeID{1}, Limits: event.TopicLimits{MinInsyncReplicas: 1},
	}, 8)
	if r.Role() != Leader {
		t.Errorf("does not lead the epoch that was granted to it: %s", r.Reason())
	}
}

func TestReplica_FollowsInSpiteOfALateResponseFromThePreviousLeader(t *testing.T) {
	f, _ := newTestReplica()
	f.Assign(0, assignment(2, 1, 1), 7)
	late := responseFrom(30, event.ReplicaResponse{Code: event.CodeFencedLeaderEpoch, LeaderEpoch: 1, LastEpoch: -1})
	for i := range 2 {
		f.OnFetchResponse(0, late, nil)
		got := f.OnFetchResponse(0, responseFrom(20, event.ReplicaResponse{LeaderEpoch: 1, LastEpoch: -1}), nil)
		if got.Action != Append {
			t.Fatalf("after late response %d: got %+v for the leader's, want append", i+1, got)
		}
	}
}

// REPL16, on the follower: stop fetching from a leader that restarted within its epoch, until the next epoch.
func TestReplica_DropsALeaderThatRestartedInsideItsEpoch(t *testing.T) {
	f, _ := newTestReplica()
	f.Assign(0, assignment(2, 1, 1), 7)
	resp := responseFrom(20, event.ReplicaResponse{LeaderEpoch: 1, LastEpoch: -1})
	if o := f.OnFetchResponse(0, resp, nil); o.Action != Append {
		t.Fatalf("first response: got %v, want append", o)
	}
	resp.LeaderBrokerEpoch = 21
	if o := f.OnFetchResponse(0, resp, nil); o.Action != Drop {
		t.Fatalf("restarted leader: got %v, want drop", o)
	}
	if _, ok := f.NextFetch(); ok {
		t.Error("still fetches from the restarted leader")
	}
	f.Assign(0, assignment(2, 1, 2), 7)
	if _, ok := f.NextFetch(); ok {
		t.Error("resumed fetching after an ISR change in the same leader epoch")
	}
	f.Assign(0, assignment(2, 2, 3), 7)
	if _, ok := f.NextFetch(); !ok {
		t.Error("does not fetch in the next epoch")
	}
}

// KIP-903: fetches and progress from a follower's previous incarnation do not count.
func TestReplica_CountsOnlyTheNewestIncarnationOfAFollower(t *testing.T) {
	r, b := newTestReplica()
	r.Assign(0, assignment(1, 1, 1), 7)
	appendAndFlush(r, b, 0, 3)
	r.OnFollowerFetch(fetchAt(2, 1, 1, 3))
	after := fetchAt(3, 1, 1, 1)
	after.BrokerEpoch = 99
	r.OnFollowerFetch(after)
	if resp := r.OnFollowerFetch(fetchAt(3, 1, 1, 3)); resp.Code != event.CodeStaleBrokerEpoch {
		t.Fatalf("got code %d, want STALE_BROKER_EPOCH", resp.Code)
	}
	if r.HighWatermark() != 1 {
		t.Fatalf("got high watermark %d, want 1", r.HighWatermark())
	}
}

// A follower must reach the start of the leader's epoch to rejoin, because a new leader's high watermark may be
// stale.
func TestReplica_ExpandISRRequiresEpochStart(t *testing.T) {
	r, _ := newTestReplica(0, 0, 0)
	a := assignment(1, 1, 1)
	a.ISR = []event.NodeID{1, 2}
	r.Assign(0, a, 7)
	r.OnFollowerFetch(fetchAt(3, 1, 0, 2))
	if p, ok := r.ProposeISRChange(1); ok {
		t.Fatalf("got proposal %v, want none", p.ISR)
	}
	r.OnFollowerFetch(fetchAt(3, 1, 0, 3))
	p, ok := r.ProposeISRChange(2)
	if !ok || !slices.Equal(p.ISR, members(1, 7, 2, -1, 3, 13)) {
		t.Fatalf("got proposal %v, %v, want ISR {1, 2, 3}", p.ISR, ok)
	}
	if _, ok := r.ProposeISRChange(3); ok {
		t.Fatal("two changes in flight")
	}
}

// The maximal ISR applies until a new partition epoch is committed, whatever the controller responds.
func TestReplica_UsesMaximalISRUntilCommit(t *testing.T) {
	r, b := newTestReplica()
	a := assignment(1, 1, 1)
	a.ISR = []event.NodeID{1, 2}
	r.Assign(0, a, 7)
	r.OnFollowerFetch(fetchAt(3, 1, -1, 0))
	p, ok := r.ProposeISRChange(1)
	if !ok {
		t.Fatal("no proposal")
	}
	appendAndFlush(r, b, 1, 2)
	r.OnFollowerFetch(fetchAt(2, 1, 1, 2))
	for _, resp := range []ProposalResponse{
		{LeaderEpoch: 1, PartitionEpoch: 0, Code: event.CodeIneligibleReplica},
		{LeaderEpoch: 0, PartitionEpoch: 1, Code: event.CodeIneligibleReplica},
		{LeaderEpoch: 1, PartitionEpoch: 1, Code: event.CodeInvalidUpdateVersion},
		{LeaderEpoch: 1, PartitionEpoch: 1, Code: event.CodeRequestTimedOut},
	} {
		r.OnProposalResponse(2, resp)
		if again, ok := r.PendingProposal(); r.HighWatermark() != 0 || !ok || !slices.Equal(again.ISR, p.ISR) {
			t.Fatalf("after %+v: high watermark %d, proposal %v", resp, r.HighWatermark(), ok)
		}
	}
	r.OnProposalResponse(3, ProposalResponse{LeaderEpoch: 1, PartitionEpoch: 1, Code: event.CodeIneligibleReplica})
	if r.HighWatermark() != 0 {
		t.Fatalf("uncommitted rejection: got high watermark %d, want 0", r.HighWatermark())
	}
	a.PartitionEpoch = 2
	r.Assign(3, a, 7)
	if r.HighWatermark() != 2 {
		t.Fatalf("committed rejection: got high watermark %d, want 2", r.HighWatermark())
	}
	r.OnFollowerFetch(fetchAt(3, 1, 1, 2))
	if _, ok := r.ProposeISRChange(4); ok {
		t.Fatal("the rejected follower was proposed again immediately")
	}
	if _, ok := r.ProposeISRChange(3 + event.Second); !ok {
		t.Fatal("the rejected follower was not proposed again after the backoff")
	}
}

// A leader that removes itself from the ISR steps down on a successful response, and follows on the next assignment.
func TestReplica_StepsDownOnProposalResponse(t *testing.T) {
	r, b := newTestReplica()
	a := assignment(1, 1, 1)
	a.ISR = []event.NodeID{1, 2, 3}
	r.Assign(0, a, 7)
	appendAndFlush(r, b, 1, 2)
	r.OnFollowerFetch(fetchAt(2, 1, 1, 2))
	r.SetUnfitToLead(true)
	if p, ok := r.ProposeISRChange(1); !ok || slices.ContainsFunc(p.ISR, func(m event.ISRMember) bool {
		return m.Node == 1
	}) {
		t.Fatalf("got proposal %+v, %v, want an ISR without node 1", p, ok)
	}
	r.OnProposalResponse(2, ProposalResponse{LeaderEpoch: 1, PartitionEpoch: 1, Code: event.CodeRequestTimedOut})
	if r.Role() != Leader {
		t.Fatal("the leader stepped down although its proposal timed out")
	}
	r.OnProposalResponse(3, ProposalResponse{LeaderEpoch: 1, PartitionEpoch: 1})
	if r.Role() != Offline || r.LeaderHint().Node != event.NoNode {
		t.Errorf("got role %s and leader %+v, want offline and none", r.Role(), r.LeaderHint())
	}
	a.Leader, a.LeaderEpoch, a.PartitionEpoch = 2, 2, 2
	r.Assign(4, a, 7)
	if r.Role() != Follower {
		t.Errorf("got role %s, want follower", r.Role())
	}
}

// A follower whose log ends before the leader's starts resets its log and high watermark to the leader's log start.
func TestReplica_ResetsToLeaderLogStart(t *testing.T) {
	_, lb := newTestReplica()
	lb.start, lb.recs, lb.flushed = 10, []rec{{3, 1}}, 11
	l := New(Config{Self: 2, Lag: event.Second}, lb, 11)
	a := assignment(2, 4, 1)
	l.Assign(0, a, 7)
	f, fb := newTestReplica(0, 0, 0)
	f.Assign(0, a, 1)
	for _, length := range []int{3, 10} {
		for len(fb.recs) < length {
			fb.recs = append(fb.recs, rec{0, 0})
		}
		f.knownEnd = int64(length) // as after a response
		state, _ := f.NextFetch()
		resp := l.OnFollowerFetch(state)
		if o := f.OnFetchResponse(0, resp, nil); o.Action != Reset || o.To != 10 {
			t.Fatalf("log end %d, response %+v: got %+v, want reset to 10", length, resp, o)
		}
	}
	fb.start, fb.recs, fb.flushed = 10, nil, 10
	f = New(Config{Self: 1, Lag: event.Second}, fb, 10)
	f.Assign(0, a, 1)
	if f.HighWatermark() != 10 {
		t.Fatalf("got high watermark %d, want 10", f.HighWatermark())
	}
	state, _ := f.NextFetch()
	if resp := l.OnFollowerFetch(state); resp.Code != event.CodeNone || resp.Diverging {
		t.Fatalf("got %+v, want success", resp)
	}
}

// Batches that do not continue the log are dropped and fetched again.
func TestReplica_DropsBatchesThatDoNotFollow(t *testing.T) {
	f, _ := newTestReplica(2, 2)
	f.Assign(0, assignment(2, 3, 1), 7)
	for name, batches := range map[string][]record.Batch{
		"gap":             {oneRecord(3, 3)},
		"overlap":         {oneRecord(1, 3)},
		"epoch decreases": {oneRecord(2, 3), oneRecord(3, 2)},
		"epoch ahead":     {oneRecord(2, 4)},
	} {
		resp := responseFrom(9, event.ReplicaResponse{LeaderEpoch: 3, Offset: 2, LastEpoch: 2})
		if o := f.OnFetchResponse(0, resp, batches); o.Action != Drop {
			t.Errorf("%s: %v", name, o.Action)
		}
	}
}

// Invalid input from a peer is rejected and never triggers an invariant violation.
func TestReplica_RejectsInvalidFetches(t *testing.T) {
	r, b := newTestReplica()
	r.Assign(0, assignment(1, 1, 1), 7)
	appendAndFlush(r, b, 0, 2)
	for name, f := range map[string]FetchState{
		"flushed beyond its end": fetchWithState(2, event.ReplicaState{
			LeaderEpoch: 1, LastEpoch: 1, Offset: 1, Flushed: 2,
		}),
		"records without an epoch": fetchWithState(2, event.ReplicaState{LeaderEpoch: 1, LastEpoch: -1, Offset: 2}),
		"not a replica":            fetchWithState(4, event.ReplicaState{LeaderEpoch: 1, LastEpoch: -1}),
		"beyond the end": fetchWithState(2, event.ReplicaState{
			LeaderEpoch: 1, LastEpoch: -1, Offset: 9, LogStart: 9,
		}),
	} {
		if resp := r.OnFollowerFetch(f); resp.Code == event.CodeNone {
			t.Errorf("%s: accepted", name)
		}
	}
}

// A follower is in sync at time t if it has flushed up to the leader's log end at t - Lag, even after an idle period.
func TestReplica_ShrinkISRAfterLagWindow(t *testing.T) {
	r, b := newTestReplica()
	r.Assign(0, assignment(1, 1, 1), 7)
	r.OnFollowerFetch(fetchAt(2, 1, -1, 0))
	r.OnFollowerFetch(fetchAt(3, 1, -1, 0))
	if at := r.NextDeadline(); at != event.Never {
		t.Fatalf("idle: deadline %d", at)
	}
	const start = 100 * event.Second
	for i := range 10 { // appends every 250 ms; 3 flushes each after 500 ms, 2 none
		now := start + event.Time(i)*250*event.Millisecond
		appendAndFlush(r, b, now, 1)
		if i >= 2 {
			r.OnFollowerFetch(fetchAt(3, 1, 1, int64(i-1)))
		}
		p, ok := r.ProposeISRChange(now)
		if late := now >= start+event.Second; ok != late {
			t.Fatalf("at %d ms: proposal %v %v", (now-start)/event.Millisecond, p, ok)
		}
		if ok {
			if !slices.Equal(p.ISR, members(1, 7, 3, 13)) {
				t.Fatalf("got proposal %v, want ISR {1, 3}", p.ISR)
			}
			return
		}
		if at := r.NextDeadline(); at != start+event.Second {
			t.Fatalf("got deadline %d ms, want 1000", (at-start)/event.Millisecond)
		}
	}
}
