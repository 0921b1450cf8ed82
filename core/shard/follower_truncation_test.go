package shard

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// checkTruncationDuringTrim lets node 1 truncate its log from offset 3 to 2, while a trim to offset 1 is not durable.
func checkTruncationDuringTrim(t *testing.T, truncate func(*cluster, *partition, *event.Buf)) error {
	c := newJournalOnlyCluster(t, 2)
	c.produceOn(1, batch(1, 50, -1, 0), 1)
	c.produceOn(1, batch(1, 50, -1, 0), 1)
	r := c.node(1)
	r.produce(4, 0, -1, batch(1, 50, -1, 0), 1)
	c.collect(r)
	c.lose(func(*packet) bool { return true })
	c.lead(2, 1)

	var out event.Buf
	p := r.s.partitions[partitionOf(1)]
	if end := p.log.Log().End(); end != 3 {
		t.Fatalf("the log ends at offset %d before the truncation, want 3", end)
	}
	r.s.advanceLogStart(p, 1, &out)
	truncate(c, p, &out)
	if start := p.log.Log().Start(); start != 0 {
		return fmt.Errorf("the log start offset is %d before the trim is durable, want 0", start)
	}

	c.run(event.Second)
	if l := p.log.Log(); l.Start() != 1 || l.End() != 2 {
		return fmt.Errorf("the log is [%d, %d) in the end, want [1, 2)", l.Start(), l.End())
	}
	return nil
}

func checkDivergenceDuringTrim(t *testing.T) error {
	return checkTruncationDuringTrim(t, func(c *cluster, p *partition, out *event.Buf) {
		c.node(1).s.truncateFollower(p, 2, &event.ReplicaResponse{}, out)
	})
}

func TestTruncation_OfAFollowerWaitsForATrim(t *testing.T) {
	if err := checkDivergenceDuringTrim(t); err != nil {
		t.Error(err)
	}
}

func TestTruncation_OfAFailbackWaitsForATrim(t *testing.T) {
	err := checkTruncationDuringTrim(t, func(c *cluster, p *partition, out *event.Buf) {
		a := *p.replica.Assignment()
		a.LeaderEpoch++
		a.PartitionEpoch++
		a.Truncation = event.Truncation{Epoch: a.LeaderEpoch, Offset: 2, LastEpoch: p.log.Log().LastEpoch()}
		c.node(1).s.assignPartition(&a, out)
	})
	if err != nil {
		t.Error(err)
	}
}
