package shard

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/store"
)

// deletedProducers is the number of producers whose batches produceAndDelete deletes. Their IDs begin at 0.
const deletedProducers = 8

// produceAndDelete writes one batch of each producer to topic 1, which node 1 must lead, and deletes them all.
func (c *cluster) produceAndDelete() {
	leader := c.node(1)
	leader.now = c.now
	for id := range int64(deletedProducers) {
		leader.produce(1, uint64(id), -1, batch(1, 100, id, 0), 1)
		c.collect(leader)
		c.run(10 * event.Millisecond)
		leader.now = c.now
	}
	leader.message(2, 0, &event.ShardDeleteRecords{
		Deadline: c.now + event.Second, Index: []int{0}, TP: []event.TP{partitionOf(1)},
		Items: []event.DeleteRecordsPartition{{Offset: deletedProducers}},
	})
	c.collect(leader)
	c.run(100 * event.Millisecond)
}

// checkRetries checks that node n would recognize a retry of each deleted batch, if it is in the ISR of topic 1.
func (c *cluster) checkRetries(n event.NodeID) error {
	if !slices.Contains(c.topics[0].isr, n) {
		return nil
	}
	p := c.node(n).s.partitions[partitionOf(1)]
	for id := range int64(deletedProducers) {
		if v := p.producers().Check(batch(1, 100, id, 0)); v.Kind != producer.Duplicate {
			return fmt.Errorf("node %d is in the ISR, but would append a retry of producer %d again", n, id)
		}
	}
	return nil
}

// newJournalOnlyCluster returns a cluster that takes no checkpoint, so that recovery replays every batch.
func newJournalOnlyCluster(t *testing.T, nodes int) *cluster {
	c := newCluster(t, nodes, func(cfg *store.Config) { cfg.CheckpointAge = 3600 * event.Second })
	c.mute = true
	c.lead(1, 1)
	c.run(10 * event.Millisecond)
	return c
}

// restartWithoutLastBatch corrupts the last batch in the journal of r, and restarts r.
func (c *cluster) restartWithoutLastBatch(r *harness) {
	for name, data := range r.disk.files {
		if at := bytes.LastIndex(data, []byte("xxxx")); name.Kind == event.FileChunk && at >= 0 {
			data[at] ^= 1
		}
	}
	c.boot(r)
}

// checkDeletedDamage damages a deleted batch in the journal of a follower, and checks that the follower is repaired.
func checkDeletedDamage(t *testing.T) error {
	c := newJournalOnlyCluster(t, 2)
	c.produceAndDelete()
	c.restartWithoutLastBatch(c.node(2))
	c.run(10 * event.Second)
	if len(c.topics[0].isr) != 2 {
		return errors.New("the follower did not return to the ISR")
	}
	return c.checkRetries(2)
}

func TestDeletedProducers_AreRestoredAfterJournalDamage(t *testing.T) {
	if err := checkDeletedDamage(t); err != nil {
		t.Error(err)
	}
}

// No record is missing and no other replica has better state, so the partition must not go offline.
func TestDeletedProducers_OnlyReplicaContinuesAfterJournalDamage(t *testing.T) {
	c := newJournalOnlyCluster(t, 1)
	c.produceAndDelete()
	r := c.node(1)
	c.restartWithoutLastBatch(r)
	c.lead(1, 1)
	c.run(event.Second)
	if !r.probes["store/deleted-damage-kept"] {
		t.Fatal("recovery did not find the damage")
	}
	r.now = c.now
	r.produce(3, 0, -1, batch(1, 100, -1, 0), 1)
	r.drainIO()
	if end := r.s.partitions[partitionOf(1)].replica.HighWatermark(); end != deletedProducers+1 {
		t.Errorf("got high watermark %d after one more record, want %d", end, deletedProducers+1)
	}
}

// checkFullFollower lets a follower with a full disk copy a log whose producer state takes several pages.
func checkFullFollower(t *testing.T) error {
	c := newCluster(t, 2)
	c.mute = true
	leader, follower := c.node(1), c.node(2)
	leader.producers.PageBytes = 200
	c.boot(leader)
	c.lead(1, 1, 2)
	c.run(10 * event.Millisecond)

	// The follower runs out of space for topic 2, and then misses the batches of topic 1.
	follower.disk.noSpaceForSegments = true
	leader.now = c.now
	leader.produce(3, 0, 1, batch(20, 1000, -1, 0), 2)
	c.collect(leader)
	c.run(5 * event.Second)
	c.topics[0].isr, c.topics[0].partitionEpoch = []event.NodeID{1}, c.topics[0].partitionEpoch+1
	c.publish(1)
	c.produceAndDelete()
	c.run(5 * event.Second)
	if p := follower.s.partitions[partitionOf(1)]; !follower.s.store.Full() || p.producers().Missing() == 0 {
		t.Fatal("the follower is not waiting for space for a page")
	}
	if err := c.checkRetries(2); err != nil {
		return err
	}

	follower.disk.noSpaceForSegments = false
	c.run(5 * event.Second)
	if len(c.topics[0].isr) != 2 {
		return errors.New("the follower did not return to the ISR once it had space")
	}
	return c.checkRetries(2)
}

func TestDeletedProducers_FullFollowerWaitsForAllPages(t *testing.T) {
	if err := checkFullFollower(t); err != nil {
		t.Error(err)
	}
}
