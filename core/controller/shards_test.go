package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// disksCluster is three brokers with one shard in each of their directories /a, /b and perhaps /c.
type disksCluster struct {
	*testing.T
	c  *Controller
	im *metadata.Image
}

func newDisksCluster(t *testing.T) *disksCluster {
	d := &disksCluster{T: t, c: controller(), im: metadata.New(event.UUID{1})}
	for n := range event.NodeID(3) {
		d.register(1+n, 2, 0)
	}
	return d
}

func (d *disksCluster) commit(records []metadata.Record) {
	AssignShards(d.im, records)
	d.im = Draft(d.im, records)
}

func (d *disksCluster) register(n event.NodeID, shards, hashed int) {
	r := &event.RegisterBroker{
		Broker: n, Incarnation: event.UUID{byte(d.im.Offset() + 2)}, Previous: lastBrokerEpoch(d.im, n),
		Directories: []event.UUID{{0xd, byte(n)}}, Endpoints: []event.Endpoint{{Host: "h", Port: 1}},
		Layout: &event.Layout{Hashed: hashed},
	}
	for i, path := range []string{"/a", "/b", "/c"}[:shards] {
		r.Directories = append(r.Directories, event.UUID{0xd, byte(n), byte(1 + i)})
		r.Layout.Dirs = append(r.Layout.Dirs, event.LogDir{Path: path, Shards: []int{i}})
	}
	records, reply := d.c.Register(d.im, r)
	if reply.Code != event.CodeNone {
		d.Fatal(reply.Reason)
	}
	d.commit(records)
}

func (d *disksCluster) create(topic event.CreateTopic) event.Code {
	records, reply := d.c.CreateTopics(d.im, &event.CreateTopics{Topics: []event.CreateTopic{topic}})
	d.commit(records)
	return reply.Topics[0].Code
}

func (d *disksCluster) cordon(broker string, op int8, value string) event.ConfigAlterationReply {
	records, reply := d.c.AlterConfigs(d.im, &event.AlterConfigs{Resources: []event.ConfigAlteration{{
		Type: event.ResourceBroker, Name: broker,
		Ops: []event.ConfigOp{{Op: op, Key: metadata.CordonedDirs, Value: value}},
	}}})
	d.commit(records)
	return reply.Resources[0]
}

func (d *disksCluster) expectLoad(want ...int) {
	d.Helper()
	if got := newShardChooser(d.im).load(d.im.Broker(1)); !slices.Equal(got, want) {
		d.Errorf("the shards of broker 1 have %v replicas, want %v", got, want)
	}
}

func TestAssignShards_FillsAddedShardAndAvoidsCordon(t *testing.T) {
	d := newDisksCluster(t)
	d.create(event.CreateTopic{Name: "old", Partitions: 4, Replicas: 3})
	d.register(1, 3, 2)
	d.expectLoad(2, 2, 0)
	for p := range d.im.TopicNamed("old").Partitions() {
		if !slices.Contains(p.ISR, 1) {
			t.Errorf("the added shard took broker 1 out of the ISR of %+v", p)
		}
	}
	d.create(event.CreateTopic{Name: "new", Partitions: 12, Replicas: 3})
	d.expectLoad(5, 6, 5)
	d.cordon("1", event.ConfigSet, "/b/")
	d.create(event.CreateTopic{Name: "later", Partitions: 5, Replicas: 3})
	d.expectLoad(7, 6, 8)
}

// The codes are those of Kafka 4.4.0.
func TestCordon_Errors(t *testing.T) {
	d := newDisksCluster(t)
	for _, c := range []struct{ broker, value, want string }{
		{"1", "/c", "not one of"}, {"1", "*,/a", "together with *"}, {"", "*", "cluster default"},
	} {
		got := d.cordon(c.broker, event.ConfigSet, c.value)
		if got.Code != event.CodeInvalidRequest || !strings.Contains(got.Reason, c.want) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
	d.cordon("1", event.ConfigSet, "/a")
	d.cordon("1", event.ConfigAppend, "/b")
	manual := event.CreateTopic{Name: "m", Partitions: -1, Replicas: -1, Assignment: assignment([]event.NodeID{1})}
	got := []event.Code{
		d.create(event.CreateTopic{Name: "three", Partitions: 1, Replicas: 3}), d.create(manual),
		d.create(event.CreateTopic{Name: "two", Partitions: 6, Replicas: 2}),
	}
	want := []event.Code{event.CodeInvalidReplicationFactor, event.CodeInvalidReplicaAssignment, event.CodeNone}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	d.expectLoad(0, 0)
}

func TestMoveReplicas(t *testing.T) {
	d := newDisksCluster(t)
	for name, replicas := range map[string][]event.NodeID{"three": {1, 2, 3}, "one": {1}} {
		d.create(event.CreateTopic{Name: name, Partitions: -1, Replicas: -1, Assignment: assignment(replicas)})
	}
	d.register(1, 3, 2)
	d.register(2, 3, 2)
	d.register(3, 3, 2)
	d.cordon("3", event.ConfigSet, "/c")
	before := d.im.TopicNamed("three").Partition(0)
	tp := d.im.TopicNamed("three").TP(0)
	for _, c := range []struct {
		broker      event.NodeID
		topic, path string
		want        event.Code
	}{
		{1, "three", "/d", event.CodeLogDirNotFound},
		{3, "three", "/c", event.CodeInvalidReplicaAssignment},
		{1, "missing", "/c", event.CodeReplicaNotAvailable},
		{1, "one", "/c", event.CodePolicyViolation},
		{1, "three", "/c/shard-2", event.CodeNone},
		{1, "three", "/c", event.CodeNone},
		{2, "three", "/c", event.CodeNone},
		{2, "three", []string{"/a", "/b"}[d.im.Broker(2).ShardOf(tp.Topic, before)], event.CodeNone}, // cancels
	} {
		records, reply := d.c.MoveReplicas(d.im, c.broker, &event.AlterReplicaLogDirs{
			Replicas: []event.ReplicaLogDir{{PartitionNamed: event.PartitionNamed{Name: c.topic}, Path: c.path}},
		})
		d.commit(records)
		if reply.Codes[0] != c.want {
			t.Errorf("%+v: got %s", c, reply.Codes[0])
		}
	}
	p := d.im.TopicNamed("three").Partition(0)
	if !slices.Equal(p.Futures(), []event.FutureReplica{{Node: 1, Shard: 2}}) || !slices.Equal(p.ISR, before.ISR) {
		t.Fatalf("got %+v, want one future replica and the ISR %v", p, before.ISR)
	}
	// The progress of a future replica counts only in the incarnation that has reported it.
	for age, want := range slices.Backward([]event.Code{event.CodeNone, event.CodeIneligibleReplica}) {
		records, reply := d.c.AlterPartition(d.im, &event.AlterPartition{
			Broker: p.Leader, Epoch: p.LeaderBrokerEpoch, Partitions: []event.ISRProposal{{
				TP: tp, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, Kind: event.ProposeSwitch,
				Future: event.ISRMember{Node: 1, BrokerEpoch: d.im.Broker(1).Epoch - int64(age)},
			}},
		})
		d.commit(records)
		_, p = d.im.StoredPartition(tp)
		if shard, _ := p.AssignedShard(1); reply.Codes[0] != want || (shard == 2) != (want == event.CodeNone) {
			t.Errorf("got %s and %+v, want %s", reply.Codes[0], p, want)
		}
	}
}
