package node

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestCountLeaderless(t *testing.T) {
	e := metadata.New(event.UUID{1}).Edit()
	records := []metadata.Record{&metadata.RegisterBrokerRecord{Broker: 1}, &metadata.TopicRecord{
		Name: "t", ID: event.UUID{2},
	}}
	for p, leader := range []event.NodeID{1, metadata.NoLeader, 1, metadata.NoLeader} {
		records = append(records, &metadata.PartitionRecord{
			Topic: event.UUID{2}, Partition: int32(p), Replicas: []event.NodeID{1}, ISR: []event.NodeID{1},
			Leader: leader,
		})
	}
	for i, r := range records {
		if err := e.Apply(int64(i), 1, r); err != nil {
			t.Fatal(err)
		}
	}
	if n := countLeaderless(e.Image()); n != 2 {
		t.Errorf("got %d leaderless partitions, want 2", n)
	}
}
