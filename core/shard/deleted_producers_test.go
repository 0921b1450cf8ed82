package shard

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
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
	c.deleteRecords(deletedProducers)
}

// deleteRecords deletes the records of topic 1 below offset. Node 1 must lead it.
func (c *cluster) deleteRecords(offset int64) {
	leader := c.node(1)
	leader.now = c.now
	leader.message(2, uint64(offset), &event.ShardDeleteRecords{
		Deadline: c.now + event.Second, Index: []int{0}, TP: []event.TP{partitionOf(1)},
		Items: []event.DeleteRecordsPartition{{Offset: offset}},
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
		if v := p.Producers().Check(batch(1, 100, id, 0)); v.Kind != producer.Duplicate {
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

func TestDeletedProducers_AreRestoredAfterJournalDamage(t *testing.T) {
	c := newJournalOnlyCluster(t, 2)
	c.produceAndDelete()
	c.restartWithoutLastBatch(c.node(2))
	c.run(10 * event.Second)
	c.checkRepaired(t, deletedProducers)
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
	if end := r.s.partitions[partitionOf(1)].Replica().HighWatermark(); end != deletedProducers+1 {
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
	// A leader admits a follower with a full disk only below the minimum ISR.
	leader.limits.MinInsyncReplicas = 2
	c.topics[0].partitionEpoch++
	c.publish(1)
	c.run(5 * event.Second)
	if p := follower.s.partitions[partitionOf(1)]; !follower.s.store.Full() || p.Producers().Missing() == 0 {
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

// produceOn writes one batch to a topic that node n leads.
func (c *cluster) produceOn(n event.NodeID, b record.Batch, topic int) {
	r := c.node(n)
	r.now = c.now
	r.produce(1, uint64(c.now), -1, b, topic)
	c.collect(r)
	c.run(10 * event.Millisecond)
}

// corruptJournal changes the last copy of content in the journal of r.
func corruptJournal(t *testing.T, r *harness, content []byte) {
	t.Helper()
	for name, data := range r.disk.files {
		if at := bytes.LastIndex(data, content); name.Kind == event.FileChunk && at >= 0 {
			data[at+len(content)/2] ^= 1
			return
		}
	}
	t.Fatalf("the journal of node %d does not contain %q", r.node, content)
}

// valueOf returns the value of a record of the given size. Tests tell batches apart by it.
func valueOf(size int) []byte { return bytes.Repeat([]byte("x"), size) }

// checkRepaired checks that both nodes are in the ISR of topic 1, with every record and every deleted producer.
func (c *cluster) checkRepaired(t *testing.T, end int64) {
	t.Helper()
	if isr := c.topics[0].isr; len(isr) != 2 {
		t.Errorf("got ISR %d, want both nodes", isr)
	}
	for _, r := range c.nodes {
		if log := r.s.partitions[partitionOf(1)].Stored(); log.Log().End() != end || len(log.Damaged()) > 0 {
			t.Errorf("node %d ends at %d with damage %v, want %d and none", r.node, log.Log().End(), log.Damaged(), end)
		}
		if err := c.checkRetries(r.node); err != nil {
			t.Error(err)
		}
	}
}

// The leader has lost a deleted batch and the follower a live one, so each must repair the other.
func TestDeletedProducers_DamagedReplicasRepairEachOther(t *testing.T) {
	c := newJournalOnlyCluster(t, 2)
	c.produceAndDelete()
	c.produceOn(1, batch(1, 50, -1, 0), 1)
	c.produceOn(1, batch(1, 50, -1, 0), 1)
	c.run(event.Second)
	corruptJournal(t, c.node(1), valueOf(100))
	corruptJournal(t, c.node(2), valueOf(50))
	c.boot(c.node(1))
	c.boot(c.node(2))
	c.lead(1, 1)
	c.run(60 * event.Second)
	c.checkRepaired(t, deletedProducers+2)
}

// The follower has lost a deleted batch, and has the only good copy of records that the leader has not read.
func TestDeletedProducers_RepairKeepsTheLog(t *testing.T) {
	c := newJournalOnlyCluster(t, 2)
	leader, follower := c.node(1), c.node(2)
	leader.cfg.CheckpointAge = event.Second
	c.boot(leader)
	c.lead(1, 1)
	c.run(100 * event.Millisecond)
	c.produceAndDelete()
	for range 6 {
		c.produceOn(1, batch(100, 50, -1, 0), 1)
	}
	c.run(3 * event.Second)
	c.boot(leader) // This empties its cache.
	c.lead(1, 1)
	c.run(event.Second)
	for name, data := range leader.disk.files {
		if name.Kind == event.FileSegment && len(data) > 20000 {
			data[15000] ^= 1
		}
	}
	corruptJournal(t, follower, valueOf(100))
	c.boot(follower)
	c.run(60 * event.Second)
	c.checkRepaired(t, deletedProducers+600)
}

// A replica that has lost the state it inherited must not lead in place of one that has it.
func TestDeletedProducers_LostPageIsFetchedAgain(t *testing.T) {
	c := newJournalOnlyCluster(t, 2)
	c.produceAndDelete()
	leader, follower := c.node(1), c.node(2)
	follower.disk = newFakeDisk()
	c.topics[0].isr, c.topics[0].partitionEpoch = []event.NodeID{1}, c.topics[0].partitionEpoch+1
	c.boot(follower)
	c.lead(1, 1)
	c.run(5 * event.Second)
	c.produceOn(1, batch(1, 50, -1, 0), 1)
	c.run(event.Second)

	page := leader.s.partitions[partitionOf(1)].Producers().Page(deletedProducers, 0, 30000)
	corruptJournal(t, follower, page)
	c.boot(follower)
	c.lead(2, 1)
	c.run(10 * event.Second)
	c.checkRepaired(t, deletedProducers+1)
}

// restartDamagedLeader restarts node 1 as the leader of two topics whose records expire, with a lost batch in topic 1.
// Only the caller responds to its proposals.
func restartDamagedLeader(t *testing.T, isr, elr []event.NodeID) *harness {
	c := newCluster(t, 2, func(cfg *store.Config) { cfg.CheckpointAge, cfg.MaxChunks = 3600*event.Second, 32 })
	c.mute = true
	r := c.node(1)
	r.limits.SegmentBytes = 200
	c.lead(1, 1, 2)
	c.run(10 * event.Millisecond)
	c.produceOn(1, batch(1, 100, 0, 0), 1)
	for range 40 { // These are more segments than one step of retention deletes.
		c.produceOn(1, batch(1, 90, -1, 0), 1)
	}
	for range 4 {
		c.produceOn(1, batch(1, 90, -1, 0), 2)
	}
	c.run(event.Second)
	corruptJournal(t, r, valueOf(100))

	r.limits.MinInsyncReplicas, r.limits.RetentionMs = 2, 1000
	r.now = c.now
	r.boot()
	m := &event.ShardAssign{Full: true, BrokerEpoch: r.broker}
	for _, x := range c.topics {
		a := c.assignment(x)
		a.LeaderEpoch, a.PartitionEpoch, a.LeaderBrokerEpoch, a.ISR, a.ELR = 5, 5, r.broker, isr, elr
		m.Assign = append(m.Assign, a)
	}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
	return r
}

func TestRetention_WaitsForRepairOfOnePartitionOnly(t *testing.T) {
	for name, c := range map[string]struct {
		isr, elr []event.NodeID
		refused  bool // the controller finds no live ELR member
	}{
		"another ISR member": {isr: []event.NodeID{1, 2}},
		"an ELR member":      {isr: []event.NodeID{1}, elr: []event.NodeID{2}},
		"a dead ELR member":  {isr: []event.NodeID{1}, elr: []event.NodeID{2}, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := restartDamagedLeader(t, c.isr, c.elr)
			for range 300 {
				r.wait(100 * event.Millisecond)
				r.drainIO()
				for _, e := range r.take() {
					if m, ok := e.Body.(*event.AlterPartition); ok && c.refused {
						codes := slices.Repeat([]event.Code{event.CodeIneligibleReplica}, len(m.Partitions))
						r.step(event.Event{
							Kind: event.KindMessage, From: event.MetadataManager,
							Body: &event.AlterPartitionReply{Codes: codes},
						})
					}
				}
			}
			if start := r.s.partitions[partitionOf(1)].Log().Start(); (start > 0) != c.refused {
				t.Errorf("the damaged topic starts at %d, want it trimmed only if no other replica can lead", start)
			}
			if r.s.partitions[partitionOf(2)].Log().Start() == 0 {
				t.Error("the intact topic was not trimmed")
			}
		})
	}
}

// A producer that still retries a batch has sent at most four later ones, so their truncation must not displace it.
func TestDeletedProducers_RetryIsRecognizedAfterTruncation(t *testing.T) {
	c := newJournalOnlyCluster(t, 2)
	c.produceAndDelete()
	c.produceOn(1, batch(1, 50, -1, 0), 1)
	r := c.node(1)
	for seq := range int32(4) {
		r.produce(4, uint64(seq), -1, batch(1, 100, 0, seq+1), 1)
	}
	c.collect(r)
	c.lose(func(*packet) bool { return true })
	c.lead(2, 1)
	c.run(event.Second)
	c.lead(1, 1)
	c.run(event.Second)
	if !r.probes["shard/replica-truncated"] {
		t.Fatal("node 1 did not truncate its log")
	}
	c.checkRepaired(t, deletedProducers+1)
}

// The follower stays in the ISR, so it must have every producer at all times.
func TestDeletedProducers_SurviveTruncationToLogStart(t *testing.T) {
	c := newCluster(t, 2)
	c.mute = true
	r := c.node(1)
	r.producers.PageBytes = 200
	c.boot(r)
	c.lead(1, 1)
	c.run(10 * event.Millisecond)
	c.produceAndDelete()
	r.produce(4, 0, -1, batch(1, 100, -1, 0), 1)
	c.collect(r)
	c.lose(func(*packet) bool { return true })
	c.lead(2, 1)
	c.run(event.Second)
	if r.probes["shard/producer-page-inherited"] {
		t.Error("node 1 discarded producer state and fetched it again")
	}
	c.checkRepaired(t, deletedProducers)
}
