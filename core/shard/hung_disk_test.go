package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// fillJournal hangs the segments of r, so that no checkpoint frees journal space, and produces to topic 1 until r
// cannot append. Everything that r has appended by then is flushed.
func (c *cluster) fillJournal(r *harness) {
	r.segmentsHang = true
	leader, log := c.node(1), r.s.partitions[partitionOf(1)].Log()
	for seq := uint64(1); log.End() == int64(seq-1); seq++ {
		if seq > 1000 {
			c.t.Fatal("the journal never filled up")
		}
		leader.now = c.now
		leader.produce(1, seq, 1, batch(1, 16<<10, -1, 0), 1)
		c.collect(leader)
		c.run(5 * event.Millisecond)
	}
	if log.Flushed() != log.End() {
		c.t.Fatalf("flushed %d of %d records, want all", log.Flushed(), log.End())
	}
}

// A disk can hang while no append waits for a flush, if it keeps appends out of the journal. The shard then hands over
// its leaderships too, including the idle ones.
func TestHungDisk_AFullJournalMovesLeaderships(t *testing.T) {
	c := newIdleCluster(t, 2)
	c.fillJournal(c.node(1))
	idle := c.topics[1]
	c.run(store.StalledFlush - event.Second)
	if idle.leader != 1 {
		t.Fatalf("broker %d leads the idle partition before the disk counts as hung, want 1", idle.leader)
	}
	c.run(2 * event.Second)
	for _, x := range c.topics {
		if x.leader != 2 {
			t.Errorf("broker %d leads topic %d, want 2", x.leader, x.topic)
		}
	}
}

// A shard that no client writes to finds out with a probe that its disk hangs.
func TestHungDisk_AnIdleShardMovesLeaderships(t *testing.T) {
	const probeAfter = 2 * event.Second
	c := newIdleCluster(t, 1, func(cfg *store.Config) { cfg.ProbeAfter = probeAfter })
	c.run(probeAfter + store.StalledFlush + event.Second)
	if x := c.topics[0]; x.leader != 1 {
		t.Fatalf("broker %d leads while all disks work, want 1", x.leader)
	}
	c.node(1).stalled = true
	c.run(probeAfter + store.StalledFlush + event.Second)
	if x := c.topics[0]; x.leader != 2 {
		t.Errorf("broker %d leads, want 2", x.leader)
	}
}

// A follower that cannot append keeps the batches that it has fetched, instead of downloading them again and again.
func TestHungDisk_AFollowerDownloadsNothingTwice(t *testing.T) {
	c := newIdleCluster(t, 1)
	follower := c.node(2)
	c.fillJournal(follower)
	c.run(2 * event.Second)
	const period = 2 * event.Second
	downloads := 0
	for end := c.now + period; c.now < end; c.run(c.latency) {
		for _, l := range c.packets {
			m, ok := l.body.(*event.ReplicaFetched)
			if ok && len(m.Partitions) > 0 && len(m.Partitions[0].Records) > 0 {
				downloads++
			}
		}
	}
	if downloads > 0 {
		t.Errorf("got %d downloads in %s, want none", downloads, period)
	}

	log, want := follower.s.partitions[partitionOf(1)].Log(), c.node(1).s.partitions[partitionOf(1)].Log().End()
	if log.End() >= want {
		t.Fatalf("the follower has %d records while its disk hangs, want fewer than %d", log.End(), want)
	}
	follower.segmentsHang = false
	for i := range follower.hungOperations {
		done, _ := follower.disk.apply(&follower.hungOperations[i])
		follower.done = append(follower.done, done)
	}
	follower.drainIO() // No response arrives meanwhile.
	if log.End() != want {
		t.Errorf("the follower has %d records once its disk works, want the %d that it had fetched", log.End(), want)
	}
}

// Without other replicas, as in a standalone broker, no ISR check runs that would probe the disk.
func TestProbe_AnUnreplicatedShardWritesWhileIdle(t *testing.T) {
	r := newHarness(t)
	r.cfg.ProbeAfter = 2 * event.Second
	r.boot()
	r.assign(true, 1)
	r.drainAndSeal()
	for round := range 3 {
		clear(r.probes)
		r.wait(2 * r.cfg.ProbeAfter)
		if !r.probes["store/disk-probed"] || r.s.store.StalledSince() == event.Never {
			t.Fatalf("round %d: no probe waits for the disk", round)
		}
		r.drainIO()
	}
}
