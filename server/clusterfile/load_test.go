package clusterfile

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
)

func mustParse(t *testing.T, text string, overrides ...config.Setting) *File {
	t.Helper()
	f, err := Parse("c.yaml", []byte(text), overrides)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestParse_NamesLineKeyAndValidValues(t *testing.T) {
	const three = "brokers: 3\n"
	const topic = three + "topics:\n  t:\n    "
	for _, c := range []struct{ text, want string }{
		{"", "c.yaml:1: brokers: the file has no brokers"},
		{"- 1", "c.yaml:1: expected a mapping of the keys brokers,"},
		{"brokers: [", "c.yaml: line 1: did not find"},
		{"brokers: 0", `c.yaml:1: brokers: "0" is not an integer from 1 to 100`},
		{"brokers: [{rack: a}]", "c.yaml:1: brokers: the node has no id"},
		{"brokers: [{id: 1}, {id: 1}]", "c.yaml:1: brokers.id: another node has the ID 1"},
		{"brokers: &a [*a]", "c.yaml:1: brokers: expected a mapping of the keys id,"},
		{three + "---\n" + three, "line 2: a second document"},
		{three + three, "c.yaml:2: brokers: the key is already set in line 1"},
		{three + "topic: {}", `topic: unknown key, expected one of brokers, controllers, voters, configs, topics`},
		{three + "voters: [1, 4]", "c.yaml:2: voters: there is no node 4: the IDs are [1, 2, 3]"},
		{"brokers: 100\ncontrollers: 1", "c.yaml:2: controllers: the file has more than 100 nodes"},
		{three + "topics: &a {<<: *a}", "c.yaml:2: topics.<<: the mapping is merged into itself"},
		{three + "topics: {<<: 1}", "c.yaml:2: topics: expected a mapping of topic names"},
		{three + "topics:\n  a.b:\n  a_b:", "c.yaml:4: topics.a_b: the name collides with a.b"},
		{three + "expect:\n- no_loss:", "c.yaml:3: expect.no_loss: the value is missing"},
		{
			topic + "partitions: 1\nconfigs: {default.replication.factor: 4}",
			"c.yaml:3: topics.t: default.replication.factor is 4, which exceeds the number of brokers",
		},
		{three + "voters: []", "c.yaml:2: voters: the list is empty"},
		{three + "topics: {a/b: {}}", "c.yaml:2: topics.a/b: the topic name is illegal"},
		{three + "configs:\n  broker.rack: a", "c.yaml:3: configs.broker.rack: a cluster file does not take"},
		{three + "configs:\n  min.insync.replica: 2", `c.yaml:3: unknown key "min.insync.replica": did you mean`},
		{
			three + "configs:\n  replica.lag.time.max.ms: 1",
			"c.yaml:3: replica.lag.time.max.ms: 1 is out of range: 500 to",
		},
		{topic + "replicas: 4", `c.yaml:4: topics.t.replicas: "4" is not an integer from 1 to 3`},
		{topic + "placement: [[1, 1]]", "c.yaml:4: topics.t.placement: broker 1 is listed twice"},
		{topic + "placement: [1, 2]", "c.yaml:4: topics.t.placement: expected a list of broker IDs"},
		{topic + "placement: [[1]]\n    partitions: 2", "c.yaml:4: topics.t.placement: the topic also has partitions"},
		{topic + "configs: {cleanup.policy: x}", "c.yaml:4: topics.t.configs.cleanup.policy: "},
		{three + "expect:\n- acks: 2", `c.yaml:3: expect.acks: "2" is not one of all, 1, 0`},
		{three + "origin: kafak", `c.yaml:2: origin: "kafak" is not one of highwater, kafka`},
		{three + "dynamic_configs: {num.partitions: 2}", "c.yaml:2: dynamic_configs.num.partitions: "},
		{three + "topics: {__cluster_metadata: {}}", "the metadata log is not a topic"},
		{three + "expect:\n- no_loss: [brokers]", "is not one of broker, disk, rack, split, power, restart: did"},
		{three + "expect:\n- no_loss: [rack]", "c.yaml:3: expect.no_loss: the cluster has fewer than two racks"},
		{three + "expect:\n- max_stall: 10", `c.yaml:3: expect.max_stall: "10" is not a duration from 100ms`},
		{topic + "partitions: 1\nexpect:\n- topics: [u*]", `c.yaml:6: expect.topics: "u*" matches no topic`},
		{
			three + "controllers: 1\ntopics: {t: {placement: [[4]]}}",
			"c.yaml:3: topics.t.placement: there is no broker 4",
		},
	} {
		if _, err := Parse("c.yaml", []byte(c.text), nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %q", c.text, err, c.want)
		}
	}
}

func TestParse_DefaultVoters(t *testing.T) {
	for text, want := range map[string][]int32{
		"brokers: 1": {1}, "brokers: 5": {1, 2, 3}, "brokers: 2\ncontrollers: 3": {3, 4, 5},
		"brokers: [{id: 9}, {id: 4}, {id: 7}, {id: 0}]": {0, 4, 7},
	} {
		if got := mustParse(t, text).Voters(); !slices.Equal(got, want) {
			t.Errorf("%q: the voters are %v, want %v", text, got, want)
		}
	}
}

func TestExpectation(t *testing.T) {
	const s = time.Second
	f := mustParse(t, `
brokers: [{id: 1, rack: a}, {id: 2, rack: b}]
topics: {orders: {}, log-a: {}, log-b: {}, log-c: {}, z: {}}
expect:
  - {topics: log-*, acks: 1, no_loss: [], max_stall: 30s}
  - {topics: [log-b], max_stall: {power: 1m}}
  - {topics: log-c, no_loss: [disk], max_stall: {}}
  - {topics: z, no_loss: [power, disk]}`)
	limits := func(d time.Duration) map[Failure]time.Duration {
		return map[Failure]time.Duration{Broker: d, Disk: d, Rack: d}
	}
	for topic, want := range map[string]Expectation{
		"orders": {AcksAll, []Failure{Broker, Disk, Rack}, limits(10 * s)},
		"log-a":  {AcksLeader, []Failure{}, limits(30 * s)},
		"log-b": {AcksLeader, []Failure{}, map[Failure]time.Duration{
			Broker: 30 * s, Disk: 30 * s, Rack: 30 * s, Power: 60 * s,
		}},
		"log-c": {AcksLeader, []Failure{Disk}, map[Failure]time.Duration{}},
		"z":     {AcksAll, []Failure{Broker, Disk, Rack, Power}, limits(10 * s)},
	} {
		if got := f.Expectation(topic); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", topic, got, want)
		}
	}
	if got := mustParse(t, "brokers: 3").Expectation("t").NoLoss; !slices.Equal(got, []Failure{Broker, Disk}) {
		t.Errorf("without racks, a topic must survive %v", got)
	}
}

func TestParse_PrecedenceOfConfigs(t *testing.T) {
	f := mustParse(t, `
brokers: [{id: 1, configs: {replica.lag.time.max.ms: 7000, min.insync.replicas: 1}}, {id: 2}]
configs: {replica.lag.time.max.ms: 5000, min.insync.replicas: 2}`,
		config.Setting{Key: "min.insync.replicas", Value: "3"}, config.Setting{Key: "num.shards", Value: "8"})
	core := []event.ConfigEntry{{Key: "min.insync.replicas", Value: "3"}}
	for i, lag := range []time.Duration{7 * time.Second, 5 * time.Second} {
		if n := f.Nodes[i]; n.ReplicaLag != lag || !slices.Equal(n.Core, core) {
			t.Errorf("node %d has %v and %v, want %v and %v", n.ID, n.ReplicaLag, n.Core, lag, core)
		}
	}
}

// The precedence is that of https://yaml.org/type/merge.html: the mapping's own keys, and then the earlier source.
func TestParse_MergeKeys(t *testing.T) {
	f := mustParse(t, `
brokers: 3
topics:
  a: &a {partitions: 2, replicas: 3}
  b: &b {replicas: 2, <<: *a}
  c: {<<: [*b, *a], partitions: 5}`)
	for i, want := range [][2]int{{2, 3}, {2, 2}, {5, 2}} {
		if got := f.Topics[i]; got.Partitions != want[0] || got.Replicas != want[1] {
			t.Errorf("got %+v, want partitions and replicas %v", got, want)
		}
	}
}

// The keys and values are valid for Kafka 4.4.0 or for Confluent Platform.
func TestParse_KafkaProperties(t *testing.T) {
	settings, err := config.ParseProperties("k.properties", `
process.roles=controller
node.id=4
ssl.keystore.type=JKS
sasl.enabled.mechanisms=GSSAPI
authorizer.class.name=com.example.Authorizer
create.topic.policy.class.name=com.example.Policy
confluent.license.topic.replication.factor=1
confluent.metadata.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
message.max.bytes=2147483647
log.retention.ms=${env:RETENTION}
retention.ms=1000
min.insync.replicas=3`)
	if err != nil {
		t.Fatal(err)
	}
	f := mustParse(t, "brokers: 3", settings...)
	want := []event.ConfigEntry{{Key: "min.insync.replicas", Value: "3"}}
	if !slices.Equal(f.Nodes[0].Core, want) || len(f.Properties) != len(settings) {
		t.Errorf("the node has %v, and the keys are %v", f.Nodes[0].Core, f.Properties)
	}
	for _, key := range []string{"min.insync.replica", "replica.lag.time.ms", "default.replication.factor"} {
		wrong := []config.Setting{{Key: key, Value: "x", Where: "k.properties:9"}}
		_, err := Parse("c.yaml", []byte("brokers: 3"), wrong)
		if err == nil || !strings.Contains(err.Error(), "k.properties:9") {
			t.Errorf("%s=x: got %v", key, err)
		}
	}
}

func TestFormat_IsReadBack(t *testing.T) {
	const text = `# two lines
incomplete: # No sweep passes until you add what is listed here, and remove the list.
  - "the voters: timeout"
origin: kafka
brokers:
  - {id: 1, rack: "eu: 1, \"a\"", disks: 2, configs: {log.cleanup.policy: "compact,delete"}}
  - {id: 2, rack: "null", disks: 1, dynamic_configs: {min.insync.replicas: 1}}
controllers:
  - {id: 0, disks: 1}
voters: [0, 2]
configs:
  log.retention.ms: -1
dynamic_configs:
  min.insync.replicas: 2
topics:
  "-":
    placement:
      - [1]
  1e3:
    configs:
      leader.replication.throttled.replicas: "*"
    placement:
      - [2, 1]
      - [1, 2]
  t:
    partitions: 3
    replicas: 2
`
	if got := mustParse(t, text).Format("two\nlines"); got != text {
		t.Errorf("got:\n%s\nwant:\n%s", got, text)
	}
}

func TestParse_LimitsTheTotalOfPartitions(t *testing.T) {
	text := "brokers: 3\ntopics:\n"
	for _, name := range strings.Split("abcdefghijk", "") {
		text += "  " + name + ": {partitions: 100000}\n"
	}
	const want = "f:13: topics.k: the topics have more than 1000000 partitions"
	if _, err := Parse("f", []byte(text), nil); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
