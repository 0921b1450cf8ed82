package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// newCorruptCluster returns a cluster whose topic "a" has the given records on brokers 1 and 2. The leader, broker 1,
// has corruption that no read has found.
func newCorruptCluster(t *testing.T) (c *cluster, tp event.TP, records []string) {
	c = newCluster(t, 3)
	for _, w := range c.all {
		base := w.change
		w.change = func(cfg *Config) {
			base(cfg)
			cfg.SetShards(2, rand.New(w.seed<<8))
			cfg.RegistersLayout = true
			for i := range cfg.Shards {
				cfg.Shards[i].TailBytes, cfg.Shards[i].CacheBytes = 0, 0
			}
		}
	}
	c.start()
	tp = c.createOn("a", 1, 2)
	for i := range 20 {
		records = append(records, fmt.Sprintf("%0600d", i))
	}
	c.write("a", records...)
	w := c.at(1)
	until := w.now + 20*event.Second
	c.run(func() bool { return w.now > until })
	store := event.Machine{Role: event.RoleShard, Index: w.shardOf(tp)}
	w.disk.Files[event.File{Kind: event.FileSegment, Store: store, Topic: tp.Topic}][100] ^= 1
	return c, tp, records
}

func (w *world) shardOf(tp event.TP) uint8 {
	mm := w.broker.manager
	_, p := mm.image.StoredPartition(tp)
	return mm.image.ShardOf(mm.node, mm.shards, tp.Topic, p)
}

func (c *cluster) expectRecords(want []string) {
	c.t.Helper()
	c.write("a", "last")
	var got []string
	for range len(want) + 1 { // A fetch of history may return a single batch.
		if len(got) <= len(want) {
			got = append(got, c.at(c.partition("a").Leader).fetch("a", 0, int64(len(got)))...)
		}
	}
	if !slices.Equal(got, append(want, "last")) {
		c.t.Errorf("got %d records, want %d", len(got), len(want)+1)
	}
}

func TestCluster_MoveKeepsTheOnlyIntactCopy(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		c, tp, want := newCorruptCluster(t)
		w := c.at(2)
		to := 1 - w.shardOf(tp)
		call[*event.AlterReplicaLogDirsReply](w, &event.AlterReplicaLogDirs{Replicas: []event.ReplicaLogDir{{
			PartitionNamed: event.PartitionNamed{Name: "a"}, Path: fmt.Sprint("/data/shard-", to),
		}}})
		if crashes {
			c.kill(w, false)
			w.boot()
		}
		c.run(func() bool {
			_, moved := w.broker.Shard(int(to)).Replica(tp)
			return moved && len(c.partition("a").ISR) == 2 && w.broker.Shard(int(1-to)).Store().Get(tp) == nil
		})
		c.expectRecords(want)
	}
}

func TestCluster_LowerReplicationFactorKeepsTheOnlyIntactCopy(t *testing.T) {
	c, _, want := newCorruptCluster(t)
	c.reassign(c.at(1), "a", 1)
	c.expectRecords(want)
}
