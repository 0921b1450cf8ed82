package shard

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// newDamagedLog returns the only replica of a log of 12 records, of which recovery found the last 4 corrupt.
func newDamagedLog(t *testing.T) (*harness, *partition) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	for i := range 3 {
		r.produce(1, uint64(i), -1, batch(4, 100, 7, int32(4*i)), 1)
		r.drainIO()
	}
	r.wait(event.Second / 2) // seal the journal
	r.drainIO()
	for name, data := range r.disk.files {
		if at := bytes.LastIndex(data, []byte("xxxx")); name.Kind == event.FileChunk && at >= 0 {
			data[at] ^= 1
		}
	}
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	return r, r.s.partitions[partitionOf(1)]
}

func TestDamagedLog_DoesNotEndAtTheDamage(t *testing.T) {
	r, p := newDamagedLog(t)
	for at, want := range map[string]event.Code{"1@0": event.CodeNone, "1@8": event.CodeKafkaStorageError} {
		if st := r.s.fetchState(p, &parsePositions([]string{at})[0], nil); st.Code != want || st.HighWatermark != 12 {
			t.Errorf("fetch at %s: got %+v, want code %d and high watermark 12", at, st, want)
		}
	}
}

// With other replicas, damaged records may never have been committed.
func TestDamagedLog_DoesNotRaiseHighWatermark(t *testing.T) {
	r, p := newDamagedLog(t)
	a := *p.replica.Assignment()
	a.Replicas = []event.NodeID{a.Leader, a.Leader + 1}
	a.ISR = a.Replicas
	p.replica = replica.New(replica.Config{Self: a.Leader, Lag: event.Second}, p.log.Log(), 4)
	p.replica.Assign(r.now, a, r.s.brokerEpoch)
	if st := r.s.fetchState(p, &parsePositions([]string{"1@0"})[0], nil); st.HighWatermark != 4 {
		t.Errorf("got %+v, want high watermark 4", st)
	}
}

func TestDamagedLog_HasNoChecksumToCompare(t *testing.T) {
	_, p := newDamagedLog(t)
	p.log.Damaged()[0].From = 4 // inside the segment that has a running checksum
	if raw, got := p.log.Log().RangeChecksum(0, 8), p.rangeChecksum(0, 8); raw == 0 || got != 0 {
		t.Errorf("got checksum %x for a damaged segment with running checksum %x, want 0", got, raw)
	}
}

// The first segment is corrupt on both replicas, and the second on the leader. Once the first is deleted, only the
// follower has every record. It must neither wait for a repair nor copy the leader's log.
func TestDamagedLog_FollowerDeletesDamageThatLeaderHasDeleted(t *testing.T) {
	c := newCluster(t, 2, func(cfg *store.Config) {
		cfg.ScrubPeriod, cfg.ScrubRate, cfg.CheckpointAge = 10*event.Millisecond, 1<<30, 20*event.Millisecond
	})
	c.mute = true
	c.node(1).limits.SegmentBytes = 20 << 10 // two batches
	c.lead(1, 1)
	for range 4 {
		c.produceOn(1, batch(10, 900, -1, 0), 1)
	}
	c.run(100 * event.Millisecond)
	c.corrupt(1, 1, 100)
	second := event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: partitionOf(1).Topic, Base: 20}
	c.node(1).disk.files[second][100] ^= 1
	c.corrupt(2, 1, 100)
	c.run(event.Second)
	if x := c.topics[0]; x.leader != 1 || len(x.isr) != 1 {
		t.Fatalf("got leader %d and ISR %d, want node 1 alone", x.leader, x.isr)
	}

	c.deleteRecords(20)
	c.run(5 * event.Second)
	if isr := c.topics[0].isr; len(isr) != 2 {
		t.Errorf("got ISR %d, want both nodes", isr)
	}
	for _, r := range c.nodes {
		if p := r.s.partitions[partitionOf(1)].log; p.Log().End() != 40 || len(p.Damaged()) > 0 {
			t.Errorf("node %d ends at %d with damage %v, want 40 and none", r.node, p.Log().End(), p.Damaged())
		}
	}
}
