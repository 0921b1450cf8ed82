package shard

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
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
	r, _ := newDamagedLog(t)
	r.boot()
	r.s.store.HighWater(r.s.store.Get(partitionOf(1)), 4, &r.out)
	a := r.assignment(1)
	a.Replicas = []event.NodeID{a.Leader, a.Leader + 1}
	a.ISR = a.Replicas
	r.assignOnly(a)
	p := r.s.partitions[a.TP]
	if st := r.s.fetchState(p, &parsePositions([]string{"1@0"})[0], nil); st.HighWatermark != 4 {
		t.Errorf("got %+v, want high watermark 4", st)
	}
}

// newScrubbedCluster returns two nodes that soon detect corruption. Node 1 leads, and a segment holds two batches of
// produceTens.
func newScrubbedCluster(t *testing.T) *cluster {
	c := newCluster(t, 2, func(cfg *store.Config) {
		cfg.ScrubPeriod, cfg.ScrubRate, cfg.CheckpointAge = 10*event.Millisecond, 1<<30, 20*event.Millisecond
	})
	c.mute = true
	c.node(1).limits.SegmentBytes = 20 << 10
	c.lead(1, 1)
	c.run(100 * event.Millisecond)
	return c
}

// produceTens produces batches of ten records on node n.
func (c *cluster) produceTens(n event.NodeID, batches int) {
	for range batches {
		c.produceOn(n, batch(10, 900, -1, 0), 1)
	}
	c.run(100 * event.Millisecond)
}

// The first segment is corrupt on the follower, and the second on the leader. Once the first is deleted, only the
// follower has every record. It must neither wait for a repair nor copy the leader's log.
func TestDamagedLog_FollowerDeletesDamageThatLeaderHasDeleted(t *testing.T) {
	for name, test := range map[string]struct{ knowsCommit, leaderKnowsDamage bool }{
		"current high watermark":                     {true, true},
		"outdated high watermark":                    {false, true},
		"outdated high watermark, undetected damage": {false, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newScrubbedCluster(t)
			c.node(1).stalled = !test.knowsCommit
			c.produceTens(1, 4)
			c.corrupt(2, 1, 100)
			c.metadataBlocked = 2 // This delays the follower's repair.
			c.run(event.Second)
			c.node(1).stalled = false
			c.run(event.Second)
			if hw := c.node(2).s.partitions[partitionOf(1)].Replica().HighWatermark(); (hw >= 20) != test.knowsCommit {
				t.Fatalf("the follower has high watermark %d", hw)
			}
			c.deleteRecords(20)
			c.run(event.Second)
			if !test.leaderKnowsDamage {
				c.node(1).stalled = true
			}
			second := event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: partitionOf(1).Topic, Base: 20}
			c.node(1).disk.files[second][100] ^= 1
			c.run(200 * event.Millisecond)
			c.metadataBlocked = 0
			c.publish(1)
			c.run(event.Second)
			c.node(1).stalled = false
			c.run(5 * event.Second)

			if isr := c.topics[0].isr; len(isr) != 2 {
				t.Errorf("got ISR %d, want both nodes", isr)
			}
			for _, r := range c.nodes {
				if p := r.s.partitions[partitionOf(1)].Stored(); p.Log().End() != 40 || len(p.Damaged()) > 0 {
					t.Errorf("node %d ends at %d with damage %v, want 40 and none", r.node, p.Log().End(), p.Damaged())
				}
			}
		})
	}
}

func TestDamagedLog_DivergedFollowerCopiesTheLog(t *testing.T) {
	if err := checkDivergedRepair(t); err != nil {
		t.Error(err)
	}
}

// checkDivergedRepair damages uncommitted records of a former leader, at offsets that its successor has used again and
// deleted. If it only deleted them too, it would keep their producer state.
func checkDivergedRepair(t *testing.T) error {
	const lostProducer = 7
	c := newScrubbedCluster(t)
	c.metadataBlocked = 1
	c.lead(2, 1)
	c.metadataBlocked = 2
	c.topics[0].isr = []event.NodeID{1}
	c.lead(1, 1)
	c.produceOn(2, batch(10, 900, lostProducer, 0), 1)
	c.produceTens(2, 3)
	c.produceTens(1, 4)
	c.deleteRecords(20)
	c.corrupt(2, 1, 100)
	c.run(event.Second)
	c.metadataBlocked = 0
	c.publish(1)
	c.run(5 * event.Second)

	p := c.node(2).s.partitions[partitionOf(1)]
	if len(c.topics[0].isr) != 2 || p.Producers().Len() > 0 {
		return fmt.Errorf("got ISR %d and %d producers on node 2, want both nodes and none", c.topics[0].isr,
			p.Producers().Len())
	}
	return nil
}
