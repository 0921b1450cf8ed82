package shard

import (
	"fmt"
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// newFullCluster returns nodes whose disks are full because another shard lacks its reserve. Node 1 leads topic 1, and
// is its only in-sync replica. It has 40 batches with one key in the active segment, for which no pass is due.
func newFullCluster(t *testing.T, nodes int, essential bool) *cluster {
	c := newCluster(t, nodes)
	for _, r := range c.nodes {
		r.cleaner = CleanerConfig{Backoff: event.Second, MapBytes: 1 << 20}
		r.limits.Compacted, r.limits.Compaction = true, event.CompactionPolicy{MaxLagMs: math.MaxInt64}
		r.cfg.DiskReserve = 128 << 10
		r.replication.IsEssential = func(string) bool { return essential }
		c.boot(r)
	}
	c.mute = true
	c.lead(1, 1)
	c.run(10 * event.Millisecond)
	c.topics[0].isr = []event.NodeID{1}
	c.topics[0].partitionEpoch++
	c.publish(1)
	for i := range 40 {
		w := record.NewBuilder()
		w.Add(1000, []byte("key"), make([]byte, 1000))
		c.node(1).produce(1, uint64(i+1), -1, w.Build(), 1)
		c.collect(c.node(1))
		c.run(event.Millisecond)
	}
	for _, r := range c.nodes {
		r.fillByNeighbor()
	}
	return c
}

func (r *harness) fillByNeighbor() {
	r.s.cfg.Shards = 2
	r.s.space.onShortageChanged(r.s, 1, event.ShortagePartial)
}

// checkEssentialCompaction compacts on a disk that has room for the new segment only while the reserve is shrunk.
func checkEssentialCompaction(t *testing.T) error {
	c := newFullCluster(t, 1, true)
	r := c.node(1)
	reserve := func() int64 {
		return int64(len(r.disk.files[event.File{Kind: event.FileReserve, Store: r.cfg.Machine}]))
	}
	for range 60 {
		if reserve() < r.cfg.DiskReserve/4 {
			return fmt.Errorf("got a reserve of %d bytes, want a quarter of %d", reserve(), r.cfg.DiskReserve)
		}
		r.disk.noSpaceToCompact = reserve() == r.cfg.DiskReserve || r.s.space.announced != event.ShortageTotal
		c.run(100 * event.Millisecond)
	}
	if s := r.s.Stats().Cleaner; s.RecordsRemoved != 39 || reserve() != r.cfg.DiskReserve {
		return fmt.Errorf("got %+v and a reserve of %d bytes, want 39 records removed and %d",
			s, reserve(), r.cfg.DiskReserve)
	}
	return nil
}

func TestCleaner_FullDiskCompactsOnlyEssentialLogs(t *testing.T) {
	if err := checkEssentialCompaction(t); err != nil {
		t.Error(err)
	}
	c := newFullCluster(t, 1, false)
	c.run(4 * event.Second)
	if s := c.node(1).s.Stats().Cleaner; s != (CleanerStats{}) {
		t.Errorf("got %+v for an ordinary topic, want no work", s)
	}
}

// checkCleanerYields keeps writing to a disk on which each pass makes the store give up its reserve. Writes must be
// admitted for the backoffs of a coordinator and a client at a time, and compaction must go on.
func checkCleanerYields(t *testing.T) error {
	const step = 10 * event.Millisecond
	c := newFullCluster(t, 1, true)
	r := c.node(1)
	r.s.cleaner.cfg.Backoff = 2 * step
	var admitted, longest event.Time
	turns := 0
	for i := range 1000 {
		_, hasReserve := r.disk.files[event.File{Kind: event.FileReserve, Store: r.cfg.Machine}]
		r.disk.noSpaceForSegments = hasReserve
		if r.s.store.HasRecoverySpace() {
			admitted += step
		} else if admitted > 0 {
			turns++
			if turns > 1 { // The cleaner has not worked before the first.
				longest = max(longest, admitted)
			}
			admitted = 0
		}
		w := record.NewBuilder()
		w.Add(1000, []byte("key"), nil)
		r.produce(1, uint64(100+i), -1, w.Build(), 1)
		c.collect(r)
		c.run(step)
	}
	if longest < 300*event.Millisecond || turns < 3 {
		return fmt.Errorf("got writes for up to %d ms at a time and %d attempts to compact, want 300 ms and 3",
			longest/event.Millisecond, turns)
	}
	return nil
}

func TestCleaner_FullDiskTakesTurnsWithWrites(t *testing.T) {
	if err := checkCleanerYields(t); err != nil {
		t.Error(err)
	}
}

func TestCleaner_FullFollowerCopiesCompactedEssentialLog(t *testing.T) {
	c := newFullCluster(t, 2, true)
	c.run(4 * event.Second)
	r := c.node(2)
	r.disk = newFakeDisk()
	c.boot(r)
	r.fillByNeighbor()
	c.lead(1, 1)
	c.run(4 * event.Second)
	if end := r.s.partitions[partitionOf(1)].Log().End(); end != 40 || !r.probes["store/compaction-inherited"] {
		t.Errorf("got the log end offset %d, want a copy of the compacted log up to 40", end)
	}
}
