package controller

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

func TestOffsetsTopic_WaitsForAllReplicasAndIgnoresRetention(t *testing.T) {
	settings, err := metadata.NewSettings(nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	c := New(Config{
		Settings: settings, Rand: rand.New(1), Voters: 3, MaxBytes: 1 << 20, MaxPartitions: 50, MaxTopics: 1,
	})
	im := metadata.New(event.UUID{1})
	for node := range event.NodeID(3) {
		im = Draft(im, []metadata.Record{&metadata.RegisterBrokerRecord{Broker: node}})
		records, reply := c.AutoCreate(im, []string{metadata.OffsetsTopic})
		if created := len(records) > 0; created != (node == 2) {
			t.Fatalf("with %d of 3 brokers: got %+v and %d records", node+1, reply, len(records))
		}
		im = Draft(im, records)
	}
	im = Draft(im, []metadata.Record{&metadata.ConfigRecord{
		Type: event.ResourceTopic, Name: metadata.OffsetsTopic, Key: "cleanup.policy", Value: "delete",
	}})
	a, _ := im.Assignment(event.TP{Topic: im.TopicNamed(metadata.OffsetsTopic).ID, Partition: 49}, settings)
	if len(a.Replicas) != 3 || a.Limits.Deleted || !a.Limits.Compacted {
		t.Errorf("got %+v, want three replicas, compaction and no retention", a)
	}
}

func TestSchemasTopic_DoesNotCountControllers(t *testing.T) {
	records, peer := []metadata.Record{&metadata.RegisterBrokerRecord{Broker: 3}}, event.PeerListener
	for node := range event.NodeID(3) {
		records = append(records, &metadata.RegisterBrokerRecord{
			Broker: node, Endpoints: []event.Endpoint{{Name: peer}},
		})
	}
	if got := Draft(metadata.New(event.UUID{1}), records).SchemasTopicDefinition(3).Replicas; got != 1 {
		t.Errorf("got %d replicas for one broker", got)
	}
}
