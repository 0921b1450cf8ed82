package controller

import (
	"fmt"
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

// grownCluster returns a controller and a cluster whose offsets topic was created while it had only broker 1. Each
// rack has one broker, numbered from 1.
func grownCluster(t *testing.T, configs []event.ConfigEntry, racks ...string) (*Controller, *metadata.Image) {
	t.Helper()
	settings, err := metadata.NewSettings(configs, 0)
	if err != nil {
		t.Fatal(err)
	}
	c := New(Config{Settings: settings, Rand: rand.New(1), MaxBytes: 1 << 20, MaxPartitions: 50, MaxTopics: 1})
	im := metadata.New(event.UUID{1})
	for i, rack := range racks {
		im = Draft(im, []metadata.Record{&metadata.RegisterBrokerRecord{Broker: event.NodeID(i + 1), Rack: rack}})
		if i == 0 {
			records, _ := c.AutoCreate(im, []string{metadata.OffsetsTopic})
			im = Draft(im, records)
		}
	}
	return c, im
}

// C-14.
func TestReplicateInternalTopics_AddsReplicasInOtherRacks(t *testing.T) {
	c, im := grownCluster(t, nil, "a", "a", "b", "b", "c")
	records := c.ReplicateInternalTopics(im)
	im = Draft(im, records)
	if more := c.ReplicateInternalTopics(im); len(records) != maxInternalMoves || len(more) > 0 {
		t.Fatalf("started %d moves and then %d, want %d and none", len(records), len(more), maxInternalMoves)
	}
	for n := range int32(maxInternalMoves) {
		p := im.TopicNamed(metadata.OffsetsTopic).Partition(n)
		racks := map[string]bool{}
		for _, node := range p.Replicas {
			racks[im.Broker(node).Rack] = true
		}
		if len(racks) != 3 || len(p.Adding) != 2 || len(p.Removing) > 0 || p.Leader != 1 {
			t.Errorf("got %+v, want two added replicas in other racks", p)
		}
	}
}

func TestReplicateInternalTopics_RespectsTheOperator(t *testing.T) {
	c, im := grownCluster(t, []event.ConfigEntry{{Key: "offsets.topic.replication.factor", Value: "1"}}, "", "", "")
	if records := c.ReplicateInternalTopics(im); len(records) > 0 {
		t.Errorf("got %d records although the factor is configured", len(records))
	}

	first := event.PartitionNamed{Name: metadata.OffsetsTopic}
	for _, test := range []struct {
		request event.Reassignment
		resumes bool
	}{
		{event.Reassignment{PartitionNamed: first, Cancel: true}, false},
		{event.Reassignment{PartitionNamed: first, Replicas: []event.NodeID{1}}, false},
		{event.Reassignment{PartitionNamed: first, Replicas: []event.NodeID{1, 3, 4}}, true},
	} {
		c, im = grownCluster(t, nil, "", "", "", "")
		im = Draft(im, c.ReplicateInternalTopics(im))
		records, reply := c.AlterPartitionReassignments(im, &event.AlterPartitionReassignments{
			Partitions: []event.Reassignment{test.request},
		})
		im = Draft(im, records)
		name := fmt.Sprintf("%+v, answered with %+v", test.request, reply)
		if got := im.ReplicatesAutomatically(metadata.OffsetsTopic); got != test.resumes {
			t.Errorf("%s: automatic replication is %v", name, got)
		}
		if more := c.ReplicateInternalTopics(im); len(more) > 0 {
			t.Errorf("%s: got %d further records", name, len(more))
		}
	}
}

func TestReplicateInternalTopics_WaitsForEnoughActiveBrokers(t *testing.T) {
	c, im := grownCluster(t, nil, "", "")
	im = Draft(im, []metadata.Record{&metadata.RegisterBrokerRecord{Broker: 3, Fenced: true}})
	if records := c.ReplicateInternalTopics(im); len(records) > 0 {
		t.Errorf("got %d records while broker 3 is fenced", len(records))
	}
}

// findWrongDefaults creates a topic in clusters with three voters, and describes the wrong replication factors.
func findWrongDefaults(t *testing.T) (failures []string) {
	three := []event.ConfigEntry{{Key: metadata.DefaultReplicas, Value: "3"}}
	const rejected = -1
	for name, x := range map[string]struct {
		nodes string // b is a broker, f a fenced one, c a controller, and r a voter that was removed for good
		set   []event.ConfigEntry
		want  int16
	}{
		"two brokers":             {"bbc", nil, 2},
		"one broker":              {"cccb", nil, 1},
		"four brokers":            {"cccbbbb", nil, 3},
		"a broker is down":        {"bbf", nil, 3},
		"a voter has yet to join": {"bb", nil, rejected},
		"a voter has left":        {"bbr", nil, 2},
		"the factor is set":       {"bbc", three, rejected},
	} {
		c, im := controller(), metadata.New(event.UUID{1})
		s, err := settings(x.set...).WithServer(metadata.ServerConfigs{Defaults: three})
		if err != nil {
			t.Fatal(err)
		}
		c.cfg.Settings, c.cfg.Voters = s, 3
		for i, kind := range x.nodes {
			id, endpoint := event.NodeID(i+1), event.Endpoint{Host: "h", Port: 1}
			switch kind {
			case 'r':
				im = Draft(im, RecordVoterChoice(im, id, false))
				continue
			case 'c':
				endpoint.Name = event.PeerListener
			}
			records, _ := c.Register(im, &event.RegisterBroker{
				Broker: id, Incarnation: event.UUID{byte(id)}, Endpoints: []event.Endpoint{endpoint},
				Directories: []event.UUID{{0xd, byte(id)}},
			})
			im = Draft(im, records)
			if kind == 'f' {
				im = Draft(im, c.Fence(im, id, true))
			}
		}
		_, reply := c.CreateTopics(im, &event.CreateTopics{Topics: []event.CreateTopic{c.autoCreatedTopic(im, "t")}})
		if got := reply.Topics[0]; got.Replicas != x.want {
			failures = append(failures, fmt.Sprintf("%s: got %d replicas and %q, want %d", name, got.Replicas,
				got.Reason, x.want))
		}
	}
	return failures
}

func TestCreateTopics_LimitsTheDefaultFactorToTheBrokers(t *testing.T) {
	for _, failure := range findWrongDefaults(t) {
		t.Error(failure)
	}
}
