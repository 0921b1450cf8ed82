package replication

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// newDamagedLeader returns the leader of a log of three records, of which recovery has found the last one corrupt.
func newDamagedLeader(t *testing.T) *node {
	c, n, _ := newPair()
	for id, value := range []string{"first", "second", "corrupt"} {
		n.append(batchOf(int64(id), value))
		c.run(20 * event.Millisecond)
	}
	for _, data := range n.disk.Files {
		if at := bytes.LastIndex(data, []byte("corrupt")); at >= 0 {
			data[at] ^= 1
		}
	}
	n.boot()
	c.elect(1, 1, 2)
	if damage := n.p.stored.Damaged(); len(damage) != 1 || n.p.replica.Role() != replica.Leader {
		t.Fatalf("got a %s with the damage %+v, want a leader with one range", n.p.replica.Role(), damage)
	}
	return n
}

func TestDamagedLog_HasNoChecksumToCompare(t *testing.T) {
	p := newDamagedLeader(t).p
	p.Stored().Damaged()[0].From = 1 // This is inside the segment that has a running checksum.
	if raw, got := p.Log().RangeChecksum(0, 2), p.rangeChecksum(0, 2); raw == 0 || got != 0 {
		t.Errorf("got checksum %x for a damaged segment with running checksum %x, want 0", got, raw)
	}
}

// The leader may add a follower to the ISR because of a position that another fetcher has reported.
func TestDamagedLog_RepairNeedsANewEpochAfterAChangeOfFetcher(t *testing.T) {
	c, leader, follower := newPair()
	leader.append(batchOfSize(10))
	c.run(20 * event.Millisecond)
	c.elect(1, 1)
	s, p := follower.set, follower.p
	for steps := 0; !p.replica.IsNonElectableFollower() || !p.hasReportedData(); steps++ {
		if steps == 10_000 {
			t.Fatal("the follower never reported records while it was outside the ISR")
		}
		c.run(10 * event.Microsecond)
	}

	p.catchUp = !p.catchUp
	s.addToFetcher(p, false)
	if s.safeToRepair(p) {
		t.Error("the follower may discard records that it has reported in this epoch")
	}
}

// A follower that copied the state of a damaged leader would keep its gaps.
func TestProducerPages_AreNotServedByDamagedLeader(t *testing.T) {
	n := newDamagedLeader(t)
	p, f := n.p, &session{}
	f.serveProducerPage(p, &event.ReplicaState{TP: p.TP(), LeaderEpoch: 1, LogStart: 1, ProducersCursor: 1}, 1000)
	if page := f.ready[0].Producers; len(page) > 0 {
		t.Errorf("got page % x, want none", page)
	}
	if first := n.set.producerSnapshot(p, 1, 1000); first == nil || len(first) > 0 {
		t.Errorf("got first page %#v, want an empty one, so that the follower asks again", first)
	}
}
