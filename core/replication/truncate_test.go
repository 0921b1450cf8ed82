package replication

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// checkTruncationDuringTrim lets node 1 truncate its log from offset 3 to 2, while a trim to offset 1 is not durable.
func checkTruncationDuringTrim(t *testing.T, truncate func(*Set, *Partition, *event.Buf)) error {
	c, n, _ := newPair()
	n.append(batchOfSize(50))
	n.append(batchOfSize(50))
	c.run(20 * event.Millisecond)
	n.append(batchOfSize(50))
	c.elect(2, 1, 2)

	p := n.p
	if end := p.Log().End(); end != 3 {
		t.Fatalf("the log ends at offset %d before the truncation, want 3", end)
	}
	n.step(func(out *event.Buf) {
		n.set.advanceLogStart(p, 1, out)
		truncate(n.set, p, out)
	})
	if start := p.Log().Start(); start != 0 {
		return fmt.Errorf("the log start offset is %d before the trim is durable, want 0", start)
	}

	c.run(event.Second)
	if l := p.Log(); l.Start() != 1 || l.End() != 2 {
		return fmt.Errorf("the log is [%d, %d) in the end, want [1, 2)", l.Start(), l.End())
	}
	return nil
}

func checkDivergenceDuringTrim(t *testing.T) error {
	return checkTruncationDuringTrim(t, func(s *Set, p *Partition, out *event.Buf) {
		s.truncateFollower(p, 2, &event.ReplicaResponse{}, out)
	})
}

func TestTruncation_OfAFollowerWaitsForATrim(t *testing.T) {
	if err := checkDivergenceDuringTrim(t); err != nil {
		t.Error(err)
	}
}

func TestTruncation_ByAnAssignmentWaitsForATrim(t *testing.T) {
	err := checkTruncationDuringTrim(t, func(s *Set, p *Partition, out *event.Buf) {
		a := *p.replica.Assignment()
		a.LeaderEpoch++
		a.PartitionEpoch++
		a.Truncation = event.Truncation{Epoch: a.LeaderEpoch, Offset: 2, LastEpoch: p.Log().LastEpoch()}
		s.Assign(p, &a, out)
	})
	if err != nil {
		t.Error(err)
	}
}
