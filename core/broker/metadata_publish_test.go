package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A broker that learns of a move from a snapshot sends full assignments. As with a delta, two of its shards must not
// have the replica at once.
func TestFullAssignment_DefersMovedReplica(t *testing.T) {
	c := newCluster(t, 3)
	for _, w := range c.all {
		change := w.change
		w.change = func(cfg *Config) {
			change(cfg)
			cfg.SetShards(2, cfg.Rand)
			cfg.LogDirs = []event.LogDir{{Path: "/0", Shards: []int{0}}, {Path: "/1", Shards: []int{1}}}
			cfg.RegistersLayout = true
		}
	}
	c.start()
	tp := c.createOn("a", 1, 2, 3)
	mm := c.at(1).broker.manager
	before, target := mm.image, 1-c.at(1).shardOf(tp)
	call[*event.AlterReplicaLogDirsReply](c.at(1), &event.AlterReplicaLogDirs{
		Replicas: []event.ReplicaLogDir{
			{PartitionNamed: event.PartitionNamed{Name: "a"}, Path: fmt.Sprint("/", target)},
		},
	})
	c.run(func() bool { return c.at(1).shardOf(tp) == target })

	var out event.Buf
	isAssigned := func() bool {
		return slices.ContainsFunc(out.Effects(), func(e event.Effect) bool {
			return e.Machine.Index == target && len(e.Body.(*event.ShardAssign).Assign) > 0
		})
	}
	mm.publisher = publisher{image: before, task: mm.publisher.task}
	mm.beginPublication(true, &out)
	if isAssigned() {
		t.Fatal("the new shard gets the replica before the former one has removed it")
	}
	if m := out.Effects()[target].Body.(*event.ShardAssign); !slices.Contains(m.Incoming, tp) {
		t.Fatal("the full assignment makes the new shard delete its copy")
	}
	for _, e := range out.Effects() {
		mm.publisher.onAck(e.Machine)
	}
	mm.publish(&out)
	if !isAssigned() {
		t.Error("the new shard does not get the replica after its removal")
	}
}
