package shard

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// appendInternal appends a batch to topic 1 on node 1, without the verification of its transaction.
func (c *cluster) appendInternal(b record.Batch, marker *event.Marker) {
	r := c.node(1)
	r.now = c.now
	item := event.ShardProduceItem{
		TP: partitionOf(1), LeaderEpoch: c.topics[0].epoch, Batch: b, Internal: true, Marker: marker,
	}
	r.message(1, uint64(c.now), &event.ShardProduce{
		Acks: -1, Deadline: c.now + 10*event.Second, Items: []event.ShardProduceItem{item},
	})
	c.collect(r)
	c.run(10 * event.Millisecond)
}

// stepUntil delivers one event at a time until done returns true.
func (c *cluster) stepUntil(t *testing.T, done func() bool) {
	t.Helper()
	for end := c.now + 20*event.Second; !done(); {
		if c.now >= end {
			t.Fatal("the condition did not hold within 20 s")
		}
		if c.completeOneIO() || c.deliver() {
			continue
		}
		c.now += 100 * event.Microsecond
		for _, r := range c.nodes {
			if r.s.NextDeadline() <= c.now {
				c.step(r, event.Event{Kind: event.KindTick})
			}
		}
	}
}

func transactionalBatch(id int64) record.Batch {
	b := record.Builder{ProducerID: id, Transactional: true}
	b.Add(1000, nil, valueOf(20))
	return b.Build()
}

// The layout of the log of beginProducerRepair.
const (
	abortedAt  = deletedProducers // followed by its marker
	openAt     = abortedAt + 2
	repairsEnd = openAt + 1 + 30*100
)

// beginProducerRepair returns a cluster whose node 2 has just begun to repair the producer state of a lost, deleted
// batch. The state takes several pages, and the log has an aborted and an open transaction.
func beginProducerRepair(t *testing.T, checkpointAge event.Time) *cluster {
	c := newCluster(t, 2, func(cfg *store.Config) { cfg.CheckpointAge, cfg.MaxChunks = 3600*event.Second, 32 })
	c.mute = true
	c.node(1).producers.PageBytes = 200
	c.boot(c.node(1))
	c.lead(1, 1)
	c.run(event.Second)
	c.produceAndDelete()
	abort := event.Marker{Producer: event.Producer{ID: 20}}
	c.appendInternal(transactionalBatch(20), nil)
	c.appendInternal(record.NewMarker(abort, 2000), &abort)
	c.appendInternal(transactionalBatch(21), nil)
	for range 30 {
		c.produceOn(1, batch(100, 30, -1, 0), 1)
	}
	c.run(event.Second)

	r := c.node(2)
	r.cfg.CheckpointAge = checkpointAge
	corruptJournal(t, r, valueOf(100))
	c.boot(r)
	c.stepUntil(t, func() bool { return r.probes["store/deleted-damage-repaired"] })
	return c
}

// The repair is not journaled, so it must begin again or be complete after a crash at any point.
func TestProducerRepair_SurvivesCrashes(t *testing.T) {
	for _, age := range []event.Time{3600 * event.Second, event.Millisecond} {
		for steps := 0; steps < 3000; steps += 1 + steps/6 {
			c, taken := beginProducerRepair(t, age), 0
			c.stepUntil(t, func() bool {
				taken++
				return taken > steps
			})
			c.boot(c.node(2))
			c.run(5 * event.Second)
			c.checkRepaired(t, repairsEnd)
			table := c.node(2).s.partitions[partitionOf(1)].Producers()
			if stable := table.LastStable(repairsEnd); stable != openAt || !table.HasAbortedFrom(abortedAt) {
				t.Errorf("got last stable offset %d, want %d and the aborted transaction", stable, openAt)
			}
			if t.Failed() {
				t.Fatalf("the follower crashed after %d steps, with a checkpoint age of %d ns", steps, age)
			}
		}
	}
}

// Recovery cannot rebuild the state of batches that were deleted after the repair, so it must find it in a checkpoint.
func TestProducerRepair_SurvivesTrimAndCrash(t *testing.T) {
	c := beginProducerRepair(t, 3600*event.Second)
	c.run(5 * event.Second)
	c.deleteRecords(openAt)
	c.topics[0].isr, c.metadataBlocked = []event.NodeID{2}, 1 // No other replica can repeat the repair.
	c.boot(c.node(2))
	c.lead(2, 1)
	c.run(event.Second)
	if err := c.checkRetries(2); err != nil {
		t.Error(err)
	}
	if !c.node(2).s.partitions[partitionOf(1)].Producers().Has(20) {
		t.Error("the replica has forgotten the producer whose batches were deleted after the repair")
	}
}

func TestProducerRepair_ServesNoUncommittedRecords(t *testing.T) {
	c := beginProducerRepair(t, 3600*event.Second)
	r := c.node(2)
	c.stepUntil(t, func() bool {
		p := r.s.partitions[partitionOf(1)]
		item := event.ShardFetchItem{
			TP: p.TP(), Offset: abortedAt, CurrentEpoch: -1, LastFetchedEpoch: -1, AllowFollower: true,
			ReadCommitted: true,
		}
		if got := r.s.fetchState(p, &item, &measured{}); got.LastStable > openAt {
			t.Fatalf("got last stable offset %d, want at most %d", got.LastStable, openAt)
		}
		return len(c.topics[0].isr) == 2
	})
}

// The follower rebuilds its state from a log in which compaction has removed or emptied all batches of a producer.
func TestProducerRepair_CompactedPartition(t *testing.T) {
	c := newJournalOnlyCluster(t, 2)
	leader, follower := c.node(1), c.node(2)
	leader.cleaner = CleanerConfig{Backoff: event.Second, MapBytes: 1 << 20}
	leader.cfg.CheckpointAge = event.Second
	c.boot(leader)
	c.lead(1, 1)
	c.run(event.Second)
	c.produceAndDelete()
	leader.limits.Compacted = true
	c.publish(1)
	const batches = 20
	for i := range int32(batches) {
		b := record.Builder{ProducerID: 30 + int64(i/10), BaseSequence: i % 10}
		b.Add(1000, []byte("key"), valueOf(50))
		c.produceOn(1, b.Build(), 1)
	}
	c.run(5 * event.Second)

	follower.disk = newFakeDisk()
	c.topics[0].isr = []event.NodeID{1}
	c.boot(follower)
	c.lead(1, 1)
	c.run(5 * event.Second)
	source := leader.s.partitions[partitionOf(1)]
	corruptJournal(t, follower, source.Producers().Page(deletedProducers, 0, 30000))
	follower.cleaner = leader.cleaner
	c.boot(follower)
	c.run(10 * event.Second)

	p := follower.s.partitions[partitionOf(1)]
	if !follower.probes["store/deleted-damage-repaired"] || p.Log().Rewritten() <= deletedProducers {
		t.Fatal("the follower did not repair the state of a compacted log")
	}
	c.checkRepaired(t, deletedProducers+batches)
	got := slices.Collect(p.Producers().Batches())
	for want := range source.Producers().Batches() {
		if !slices.Contains(got, want) {
			t.Errorf("the follower has forgotten batch %+v", want)
		}
	}
}

// The lost batch is only in remote storage, where consumers would see a duplicate next to it.
func TestProducerRepair_TieredPartition(t *testing.T) {
	for _, damaged := range []event.NodeID{1, 2} {
		c := newJournalOnlyCluster(t, 2)
		for _, r := range c.nodes {
			r.tier = tier.Config{Configured: true, Interval: event.Second, Memory: 1 << 20, BlockBytes: 4096}
			r.limits.SegmentBytes, r.limits.Tier = 200, event.TierLimits{Enabled: true, LocalMs: -1}
			c.boot(r)
		}
		r := c.node(damaged)
		checkUploaded := func(end int64) {
			t.Helper()
			c.run(10 * event.Second)
			if p := r.s.partitions[partitionOf(1)]; p.logStart() != 0 || p.Log().Start() != end {
				t.Fatalf("node %d starts at %d, and locally at %d, want 0 and %d",
					damaged, p.logStart(), p.Log().Start(), end)
			}
		}
		c.lead(1, 1)
		c.run(event.Second)
		for id := range int64(deletedProducers) {
			c.produceOn(1, batch(1, 100, id, 0), 1)
		}
		checkUploaded(deletedProducers)

		c.restartWithoutLastBatch(r)
		c.lead(1, 1)
		c.run(10 * event.Second)
		if !r.probes["store/deleted-damage-repaired"] {
			t.Fatalf("node %d did not repair its state", damaged)
		}
		c.checkRepaired(t, deletedProducers)

		c.lead(damaged, 1)
		c.run(event.Second)
		c.produceOn(damaged, batch(1, 100, deletedProducers-1, 0), 1) // This is a retry of the lost batch.
		c.produceOn(damaged, batch(1, 100, deletedProducers-1, 1), 1)
		checkUploaded(deletedProducers + 1)
	}
}

// The disk fills at several points of the repair, and the leader deletes more records meanwhile.
func TestProducerRepair_FullDisk(t *testing.T) {
	waited := false
	for steps := 0; steps < 600; steps += 1 + steps {
		for _, crash := range []bool{false, true} {
			c, taken := beginProducerRepair(t, event.Second), 0
			c.stepUntil(t, func() bool {
				taken++
				return taken > steps
			})
			r := c.node(2)
			r.disk.noSpaceForSegments, r.disk.noSpaceForCheckpoints = true, true
			c.run(3 * event.Second)
			c.deleteRecords(repairsEnd)
			c.run(3 * event.Second)
			waited = waited || r.s.store.Full() && r.s.partitions[partitionOf(1)].Stored().Repairing()
			if err := c.checkRetries(2); err != nil {
				t.Error(err)
			}

			r.disk.noSpaceForSegments, r.disk.noSpaceForCheckpoints = false, false
			if crash {
				c.boot(r)
			}
			c.run(5 * event.Second)
			c.checkRepaired(t, repairsEnd)
			if t.Failed() {
				t.Fatalf("the disk filled after %d steps (crash: %t)", steps, crash)
			}
		}
	}
	if !waited {
		t.Error("no repair had to wait for space")
	}
}
