package replica

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

// Both followers are caught up, but the controller has fenced follower 2, which is dead or only cut off from it.
func TestReplica_FencedFollowerDoesNotKeepAnotherOutOfTheISR(t *testing.T) {
	for _, dead := range []bool{true, false} {
		r, _ := newTestReplica()
		a := assignment(1, 1, 1)
		a.ISR = []event.NodeID{1}
		r.Assign(0, a, 7)
		rejections := 0
		for now := event.Time(0); now < 10*event.Second; now += event.Second {
			if !dead || now == 0 {
				r.OnFollowerFetch(fetchAt(2, 1, -1, 0))
			}
			r.OnFollowerFetch(fetchAt(3, 1, -1, 0))
			if _, ok := r.ProposeISRChange(now); !ok {
				continue
			}
			a.PartitionEpoch++
			if r.pendingISR.has(2) {
				rejections++
			} else {
				a.ISR = []event.NodeID{1, 3}
			}
			r.Assign(now, a, 7)
		}
		if !slices.Contains(a.ISR, 3) || dead && rejections != 1 {
			t.Errorf("dead %v: got ISR %v after %d rejections", dead, a.ISR, rejections)
		}
	}
}

// The leader's log starts at 5, inside the batch that begins at 3. A follower first restarts its log at 5, and then
// at 3 to copy that batch. As the leader, it would return the deleted records until it has advanced its start again.
func TestReplica_FollowerJoinsOnlyAfterTrimmingTheFirstBatch(t *testing.T) {
	type report struct{ start, end int64 }
	for name, reports := range map[string][]report{
		"new follower":      {{5, 5}, {3, 15}},
		"missed tombstones": {{5, 8}, {5, 5}, {3, 15}},
		"reordered fetches": {{3, 15}, {5, 8}, {5, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			a := assignment(1, 1, 1)
			a.ISR = []event.NodeID{1}
			l := log.New(log.Settings{}, 5)
			r := New(Config{Self: 1, Lag: event.Second}, filledLog{l, 15}, 15)
			r.Assign(0, a, 7)
			fetch := func(x report) (joins bool) {
				f := fetchAt(2, 1, -1, x.end)
				f.LogStart = x.start
				r.recordProgress(r.peer(2), f)
				_, joins = r.ProposeISRChange(0)
				return joins
			}
			for _, x := range reports {
				if fetch(x) {
					t.Fatalf("the follower joined after the report %+v", x)
				}
			}
			if !fetch(report{5, 15}) {
				t.Fatal("the follower did not join with log start offset 5")
			}
		})
	}
}

// Kafka's default lag is 30 s. A follower that was fenced for a moment must not stay out of the ISR for as long.
func TestReplica_RejectedFollowerReturnsSoonWithALongLag(t *testing.T) {
	r := New(Config{Self: 1, Lag: 30 * event.Second}, log.New(log.Settings{}, 0), 0)
	a := assignment(1, 1, 1)
	a.ISR = []event.NodeID{1}
	r.Assign(0, a, 7)
	r.OnFollowerFetch(fetchAt(2, 1, -1, 0))
	x, _ := r.ProposeISRChange(0)
	r.OnProposalResponse(0, ProposalResponse{
		LeaderEpoch: x.LeaderEpoch, PartitionEpoch: x.PartitionEpoch, Code: event.CodeIneligibleReplica,
	})
	a.PartitionEpoch++
	r.Assign(0, a, 7)
	r.OnFollowerFetch(fetchAt(2, 1, -1, 0))

	_, early := r.ProposeISRChange(event.Second)
	_, later := r.ProposeISRChange(2 * event.Second)
	if early || !later {
		t.Errorf("got a proposal after 1 s: %t, and after 2 s: %t; want false and true", early, later)
	}
}
