package web

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

type browsed struct {
	Messages                   []struct{ Offset int }
	Cursor                     []int
	More                       bool
	Scanned, Opaque, Remaining int
}

// where returns one page of the messages that match a filter on fields.
func (c caller) where(topic, from, filter string, cursor []int) browsed {
	c.t.Helper()
	body := target.Value(json.Marshal(map[string]any{"from": from, "where": filter, "cursor": cursor}))
	return decode[browsed](c.want(200, "", fmt.Sprintf("POST /console/api/topics/%s/browse %s", topic, body)))
}

// register registers a schema, and returns the prefix of its records.
func (c caller) register(subject, kind, schema string) string {
	c.t.Helper()
	id := decode[struct{ ID byte }](c.want(200, "",
		fmt.Sprintf(`POST /subjects/%s/versions {"schemaType":%q,"schema":%q}`, subject, kind, schema))).ID
	return string([]byte{0, 0, 0, 0, id})
}

func testConsoleFieldFilter(t *testing.T, cluster *target.Cluster, c caller) {
	c.createTopic("mixed", 1)
	avro := c.register("a", "AVRO", `{"type":"record","name":"R","fields":[{"name":"n","type":["null","long"]}]}`)
	protobuf := c.register("p", "PROTOBUF", `syntax="proto3"; message M { int64 n = 1; bool paid = 2; }`)
	jsonSchema, text := c.register("j", "JSON", `{"type":"object"}`), c.register("k", "AVRO", `"string"`)
	target.Must(t, cluster.Client(t, kgo.DefaultProduceTopic("mixed")).ProduceSync(t.Context(),
		kgo.KeyStringRecord(`{"id":1}`, `{"n":7}`),
		kgo.KeyStringRecord(text+"\x08acme", avro+"\x02\x0e"),
		kgo.KeyStringRecord("acme", protobuf+"\x00\x08\x07"),
		kgo.KeyStringRecord("\x00\xff", jsonSchema+`{"n":7}`),
		&kgo.Record{Key: []byte("gone"), Headers: []kgo.RecordHeader{{Key: "trace.id", Value: []byte("t1")}}},
		kgo.StringRecord("not JSON"),
		kgo.StringRecord(`{"padding":"`+strings.Repeat("x", 900_000)+`","n":8}`),
	).FirstErr())
	for filter, want := range map[string][]int{
		`value.n == 7`: {0, 1, 2, 3}, `value.n > 7`: {6}, `value.paid == false`: {2}, `key == "acme"`: {1, 2},
		`key.id == 1`: {0}, `key == 0x00ff`: {3}, `value == null`: {4}, `headers.trace.id == "t1"`: {4},
	} {
		for _, from := range []string{"beginning", "newest"} {
			var got []int
			for _, m := range c.where("mixed", from, filter, nil).Messages {
				got = append(got, m.Offset)
			}
			if from == "newest" {
				slices.Reverse(got)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s from %s: got offsets %v, want %v", filter, from, got, want)
			}
		}
	}
	const browse = `POST /console/api/topics/mixed/browse {"from":"newest",`
	c.want(200, `"scanned":7,"opaque":1,"remaining":0`, browse+`"where":"value.n == 1"}`)
	c.want(200, `{"messages":[],`, browse+`"where":"value.n > 7","filter":"acme"}`)
	c.want(400, "invalid filter at column 9", browse+`"where":"value.n = 1"}`)
}

// A search stops at a number of records, or of bytes after decompression. Its cursor continues it.
func testConsoleSearchLimits(t *testing.T, cluster *target.Cluster, c caller) {
	cl := cluster.Client(t, kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	for topic, size := range map[string]struct{ records, padding int }{"many": {60_000, 0}, "long": {50, 900_000}} {
		c.createTopic(topic, 1)
		records := make([]*kgo.Record, size.records)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, `{%*s"n":%d}`, size.padding, "", i)}
		}
		target.Must(t, cl.ProduceSync(t.Context(), records...).FirstErr())
		filter := fmt.Sprintf("value.n == 0 || value.n == %d", size.records-1)
		for _, from := range []string{"beginning", "newest"} {
			p := c.where(topic, from, filter, nil)
			if len(p.Messages) != 1 || !p.More || p.Scanned+p.Remaining != size.records {
				t.Fatalf("%s from %s: got %+v, want one match and a part of %d records", topic, from, p, size.records)
			}
			found := 1
			for pages := 0; p.More && pages < 10; pages++ {
				p = c.where(topic, from, filter, p.Cursor)
				found += len(p.Messages)
			}
			if found != 2 || p.More || p.Remaining != 0 {
				t.Errorf("%s from %s: got %d matches and last %+v, want 2 and the end", topic, from, found, p)
			}
		}
	}
}

func testConsoleConsumers(t *testing.T, cluster *target.Cluster, c caller) {
	const list = "GET /console/api/topics/read/consumers"
	c.want(404, "", list)
	for _, topic := range []string{"read", "unread"} {
		c.createTopic(topic, 2)
		c.want(200, "", "POST /topics/"+topic+"/messages {"+repeated(5, `{"partition":0,"value":""}`)+"}")
	}
	c.want(200, `"rows":[],"total":0`, list)
	const unread = `{"topic":"unread","partition":0,"offset":0}`
	c.want(200, "", `POST /consumers/other/offsets {"offsets":[`+unread+`]}`)
	c.want(200, "", `POST /consumers/both/offsets {"offsets":[{"topic":"read","partition":0,"offset":2},`+unread+`]}`)
	cluster.Client(t, kgo.ConsumerGroup("new"), kgo.ConsumeTopics("read"), kgo.DisableAutoCommit())
	c.await(200, `"lag":null,"lag_seconds":null,"members":1,"partitions":2,"committed":0`, list)
	c.want(200, `"total":2`, list)
	type row struct{ Lag, Members, Partitions, Committed int }
	got := decode[struct{ Rows []row }](c.want(200, `"incomplete":false`, list+"?filter=BOTH")).Rows
	if want := []row{{Lag: 3, Partitions: 2, Committed: 1}}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestConsole_DeveloperViewsApplyPermissions(t *testing.T) {
	t.Parallel()
	_, c := startSecure(t)
	root, bob := c.basic("admin:secret"), c.basic("bob:word")
	allow := func(operation, resource, name string) {
		root.want(200, "", fmt.Sprintf(`POST /console/api/acls [{"principal":"User:bob","host":"*",`+
			`"permission":"ALLOW","operation":%q,"resource_type":%q,"pattern_type":"LITERAL","name":%q}]`,
			operation, resource, name))
	}
	root.want(200, "", `POST /console/api/users {"name":"bob","password":"word"}`)
	root.createTopic("t", 1)
	root.register("private", "AVRO", `{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}`)
	root.want(200, "", `POST /topics/t/messages {"messages":[{"value":"AAAAAAEO"}]}`) // schema 1, with n = 7
	for _, group := range []string{"seen", "hidden"} {
		root.want(200, "", "POST /consumers/"+group+`/offsets {"offsets":[{"topic":"t","partition":0,"offset":0}]}`)
	}
	const (
		consumers = "GET /console/api/topics/t/consumers"
		configs   = "GET /console/api/brokers/configs"
		browse    = `POST /console/api/topics/t/browse {"from":"newest","where":"value.n == 7"}`
	)
	for _, request := range []string{consumers, configs, browse} {
		c.want(401, "", request)
		bob.await(403, "AUTHORIZATION_FAILED", request)
	}

	allow("DESCRIBE", "TOPIC", "t")
	bob.await(200, `"restricted":true`, consumers) // The broker lists no group for this user.
	allow("DESCRIBE", "CLUSTER", "kafka-cluster")
	allow("DESCRIBE", "GROUP", "seen")
	root.want(200, "hidden", consumers)
	root.want(200, `"restricted":false`, consumers)
	if body := bob.await(200, `"lag":1,"lag_seconds":null`, consumers); strings.Contains(body, "hidden") ||
		!strings.Contains(body, `"incomplete":false`) {
		t.Errorf("got %s, want a complete list without the group that the caller may not describe", body)
	}
	bob.want(200, `"restricted":true`, consumers)
	bob.want(403, "TOPIC_AUTHORIZATION_FAILED", browse)
	bob.want(403, "DESCRIBE_CONFIGS", configs)

	// A filter must not reveal the fields of a schema that the caller may not read.
	allow("READ", "TOPIC", "t")
	root.want(200, `"scanned":1,"opaque":0`, browse)
	bob.await(200, `"scanned":1,"opaque":1`, browse)

	allow("DESCRIBE_CONFIGS", "CLUSTER", "kafka-cluster")
	bob.await(200, `{"key":"super.users","value":"User:admin","source":"startup"`, configs)
	const secret = `{"key":"sasl.oauthbearer.jwks.endpoint.url","value":null,"source":"startup"`
	if strings.Contains(bob.want(200, secret, configs+"?broker=1"), "file://") {
		t.Error("the response has the value of a sensitive config")
	}
}

func TestConsole_BrokerConfigs(t *testing.T) {
	t.Parallel()
	cluster, callers := start(t, 1, "log.retention.ms=1000000")
	c, adm := callers[0], cluster.Admin(t)
	const configs = "GET /console/api/brokers/configs"
	target.Value(adm.AlterBrokerConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: "log.retention.ms", Value: new("2000000")}}))
	c.await(200, `{"key":"log.retention.ms","value":"2000000","source":"cluster","dynamic":true,"secret":false,`+
		`"brokers":[1],"overrides":[{"key":"log.retention.ms","value":"1000000","source":"startup"}`, configs)
	c.want(409, "broker 9 is not registered", configs+"?broker=9")
	c.want(400, "broker must be an integer", configs+"?broker=x")
	c.createTopic("t", 1)
	c.want(200, `{"name":"retention.ms","value":"2000000","source":"cluster"}`, "GET /console/api/topics/t/configs")
}
