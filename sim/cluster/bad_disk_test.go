package cluster

import (
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestOperator_CountsNoCopyOnAnAbandonedShard(t *testing.T) {
	tp, replicas := event.TP{Topic: event.UUID{2}}, []event.NodeID{0, 1, 2}
	im := controller.Draft(metadata.New(event.UUID{1}), []metadata.Record{
		&metadata.TopicRecord{Name: "t", ID: tp.Topic},
		&metadata.PartitionRecord{Topic: tp.Topic, Replicas: replicas, ISR: replicas[:2], Leader: metadata.NoLeader},
	})
	topic, p := im.StoredPartition(tp)
	cl := newTestCluster(3)
	for id, want := range []bool{true, false} {
		cl.nodes[id].dirs.abandoned = ^uint64(0)
		if got := cl.hasUsableCopy(im, topic, p); got != want {
			t.Errorf("with %d of 2 ISR members on abandoned shards: got %t, want %t", id+1, got, want)
		}
	}
}
