package replica

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// steadyWrites is a leader that appends one record per millisecond, so offsets are also times. Config.Lag is 1,000 ms.
// Follower 2 is in the ISR and has no delay, so only follower 3 can delay a commit.
type steadyWrites struct {
	r   *Replica
	log *memLog
	a   event.Assignment

	follower    event.NodeID // the ID under which follower 3 fetches
	brokerEpoch int64        // of follower 3
	fenced      bool         // the controller rejects follower 3

	proposals int
	stalls    int   // periods in which records were uncommitted
	longest   int64 // the longest delay of a commit
}

func newSteadyWrites(change func(*steadyWrites)) *steadyWrites {
	w := &steadyWrites{a: assignment(1, 1, 1), follower: 3}
	w.r, w.log = newTestReplica()
	w.a.ISR = []event.NodeID{1, 2}
	if change != nil {
		change(w)
	}
	w.r.Assign(0, w.a, 7)
	return w
}

func (w *steadyWrites) uncommitted() int64 { return w.log.End() - w.r.HighWatermark() }

// run continues until the log ends at until. report returns the flushed offset of follower 3, or 0 for no fetch.
func (w *steadyWrites) run(until int64, report func(end int64) int64) {
	for end := w.log.End() + 1; end <= until; end++ {
		now := event.Time(end) * event.Millisecond
		wasStalled := w.uncommitted() > 0
		flushed := report(end)
		w.log.recs = append(w.log.recs, rec{epoch: 1})
		w.log.flushed = end
		w.r.OnAppended(now)
		w.r.OnFollowerFetch(fetchAt(2, 1, 1, end))
		if flushed > 0 {
			f := fetchAt(w.follower, 1, 1, flushed)
			f.BrokerEpoch = w.brokerEpoch
			w.r.OnFollowerFetch(f)
		}
		w.r.ExpireJoinWaits(now)
		if end%62 == 0 {
			w.checkISR(now)
		}
		if !wasStalled && w.uncommitted() > 0 {
			w.stalls++
		}
		w.longest = max(w.longest, w.uncommitted())
	}
}

func (w *steadyWrites) checkISR(now event.Time) {
	p, due := w.r.ProposeISRChange(now)
	if !due {
		return
	}
	w.proposals++
	w.a.PartitionEpoch++
	if !w.fenced {
		w.a.ISR = nil
		for _, m := range p.ISR {
			w.a.ISR = append(w.a.ISR, m.Node)
		}
	}
	w.r.Assign(now, w.a, 7)
}

func delayedBy(ms int64) func(int64) int64 { return func(end int64) int64 { return end - ms } }

func TestReplica_DistantFollowerJoinsUnderSteadyWrites(t *testing.T) {
	for _, delay := range []int64{1, 10, 70, 400} {
		w := newSteadyWrites(nil)
		w.run(2500, delayedBy(delay))
		if !slices.Contains(w.a.ISR, 3) || w.longest != delay {
			t.Errorf("got ISR %v and commits after up to %d ms, want follower 3 and %d ms", w.a.ISR, w.longest, delay)
		}
	}
}

func TestReplica_FollowerJoinsAfterItsDelayHasGrown(t *testing.T) {
	w := newSteadyWrites(nil)
	w.run(500, delayedBy(10))
	w.run(4000, delayedBy(70))
	if !slices.Contains(w.a.ISR, 3) {
		t.Errorf("got ISR %v, want follower 3 in it", w.a.ISR)
	}
}

func TestReplica_DistantFutureReplicaTakesOverUnderSteadyWrites(t *testing.T) {
	w := newSteadyWrites(func(w *steadyWrites) {
		w.a.Futures = []event.FutureReplica{{Node: 3, Shard: 1}}
		w.follower = futureID(3)
	})
	w.run(2000, delayedBy(70))
	if w.proposals != 1 {
		t.Errorf("got %d proposals, want one for the switch", w.proposals)
	}
}

func TestReplica_CommitsDoNotWaitForAFollowerThatCannotJoin(t *testing.T) {
	for name, c := range map[string]struct {
		report func(int64) int64
		slow   []event.NodeID
	}{
		"dead":                   {report: func(int64) int64 { return 0 }},
		"stops soon":             {report: func(end int64) int64 { return min(end-10, 900) }},
		"hangs while it gains":   {report: func(end int64) int64 { return min(2*end-800, end-10, 1300) }},
		"slower than the writes": {report: func(end int64) int64 { return end*99/100 - 10 }},
		"far behind":             {report: delayedBy(600)},
		"marked as slow":         {report: delayedBy(10), slow: []event.NodeID{3}},
	} {
		w := newSteadyWrites(func(w *steadyWrites) { w.a.Slow = c.slow })
		w.run(60_000, c.report)
		if w.stalls > 0 {
			t.Errorf("%s: commits waited %d times, for up to %d ms, want no wait", name, w.stalls, w.longest)
		}
	}
}

// The follower keeps pace, except when commits wait for it. Waits can begin after 1, 3, 7, 15, 31, 63 and 95 s.
func TestReplica_WaitsForAFlappingFollowerAreShortAndBackOff(t *testing.T) {
	for _, fault := range []string{"hangs", "restarts", "fenced"} {
		w := newSteadyWrites(func(w *steadyWrites) { w.fenced = fault == "fenced" })
		w.run(100_000, func(end int64) int64 {
			switch {
			case w.uncommitted() > 0 && fault == "hangs":
				return 0
			case w.uncommitted() > 0 && fault == "restarts":
				w.brokerEpoch++
			}
			return end - 70
		})
		if w.stalls != 7 || w.longest > 500 {
			t.Errorf("%s: got %d waits of up to %d ms, want 7 of at most 500 ms", fault, w.stalls, w.longest)
		}
		w.fenced = false
		w.run(135_000, delayedBy(70))
		if !slices.Contains(w.a.ISR, 3) {
			t.Errorf("%s: got ISR %v after the fault, want follower 3 in it", fault, w.a.ISR)
		}
	}
}

// The controller removes a follower that fails or shuts down, possibly just after it has joined.
func TestReplica_CommitsDoNotWaitForARemovedFollower(t *testing.T) {
	w := newSteadyWrites(nil)
	w.run(1300, delayedBy(10))
	if !slices.Contains(w.a.ISR, 3) {
		t.Fatalf("got ISR %v, want follower 3 in it", w.a.ISR)
	}
	w.a.ISR = []event.NodeID{1, 2}
	w.a.PartitionEpoch++
	w.r.Assign(1300*event.Millisecond, w.a, 7)
	w.longest = w.uncommitted()
	w.run(10_000, func(end int64) int64 { return min(end-10, 2000) })
	if w.longest > 0 {
		t.Errorf("commits waited for up to %d ms, want no wait", w.longest)
	}
}
