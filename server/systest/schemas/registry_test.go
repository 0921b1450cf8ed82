package schemas

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var highwater string

func TestMain(m *testing.M) { os.Exit(process.Main(m, &highwater)) }

// broker is a standalone broker with its clients.
type broker struct {
	*testing.T
	*target.Cluster
	url      string
	kafka    *kgo.Client
	registry *sr.Client
}

func start(t *testing.T, properties ...string) *broker {
	t.Parallel()
	address := process.FreeAddress(t)
	c := target.Highwater(t, highwater, 1, append(properties, "http.listener="+address, "num.shards=1")...)
	return &broker{t, c, "http://" + address, c.Client(t), registryClient(address)}
}

func registryClient(address string) *sr.Client {
	client, _ := sr.NewClient(sr.URLs(address), sr.HTTPClient(&http.Client{}))
	return client
}

// script sends lines of the form "METHOD PATH [BODY] => STATUS TEXT", where TEXT is a part of the response. In a body,
// ' stands for an escaped quote.
func (b *broker) script(lines string) {
	b.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		request, response, _ := strings.Cut(strings.TrimSpace(line), " => ")
		parts := strings.SplitN(request+" ", " ", 3)
		req, _ := http.NewRequest(parts[0], b.url+parts[1], strings.NewReader(strings.ReplaceAll(parts[2], "'", `\"`)))
		resp, err := http.DefaultClient.Do(req)
		target.Must(b, err)
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if status, text, _ := strings.Cut(response, " "); resp.Status[:3] != status ||
			!strings.Contains(string(body), text) {
			b.Errorf("%.200s\n got %s %s\nwant %s", request, resp.Status, body, response)
		}
	}
}

func TestREST(t *testing.T) {
	b := start(t)
	b.script(`
		GET / => 200 {}
		GET /subjects => 200 []
		GET /config => 200 "BACKWARD"
		GET /schemas/ids/1 => 404 40403
		POST /compatibility/subjects/a/versions/latest {"schema":"'int'"} => 200 true
		POST /subjects/a/versions {"schema":"'int'","future":null} => 200 "version":1,"id":1
		POST /subjects/a/versions {"schema":"{'type': 'int'}"} => 200 "version":1,"id":1
		POST /subjects/b%2Fc/versions {"schema":"'int'"} => 200 "version":1,"id":1
		GET /schemas/ids/1/subjects => 200 ["a","b/c"]
		GET /subjects?offset=1&limit=5 => 200 ["b/c"]
		POST /subjects/a/versions {"schema":"'string'"} => 409 TYPE_MISMATCH
		POST /subjects/a/versions {"schema":"'long'"} => 200 "version":2,"id":2
		GET /subjects/a/versions/latest/schema => 200 "long"
		POST /subjects/a {"schema":"'float'"} => 404 40403
		POST /subjects/x {"schema":"'float'"} => 404 40401
		GET /subjects/a/versions/3 => 404 40402
		GET /subjects/a/versions/0 => 422 42202
		GET /subjects/%00/versions => 422 42208
		POST /subjects/a/versions {"schema": => 400 JSON
		POST /subjects/a/versions null => 422 42201
		POST /subjects/a/versions {"schema":"` + strings.Repeat("[", 1000) + `"} => 422 nesting
		POST /subjects/a/versions {"schema":"` + strings.Repeat("x", 1<<20+1) + `"} => 422 42209
		POST /subjects/a {"schema":"'int'","metadata":{"a":"` + strings.Repeat("x", 1<<16) + `"},"metadata":{}} => 422
		POST /subjects/a/versions {"schema":"'float'","id":9} => 422 IMPORT
		GET /config/a => 404 40408
		PUT /config/a {"compatibility":"SIDEWAYS"} => 422 42203
		PUT /config/a {"defaultRules":{}} => 422 not supported
		PUT /config/a {"compatibility":"full"} => 200
		POST /subjects/e/versions {"schema":"{'type':'fixed','name':'F','size':1}"} => 200 "id":3
		POST /subjects/r/versions {"schema":"['F']","references":[{"name":"F","subject":"e","version":2}]} => 422 42201
		POST /subjects/r/versions {"schema":"['F']","references":[{"name":"F","subject":"e","version":-1}]} => 200
		GET /subjects/e/versions/1/referencedby => 200 [4]
		DELETE /subjects/e => 422 42206
		DELETE /subjects/r?permanent=true => 404 40405
		DELETE /subjects/r => 200 [1]
		DELETE /subjects/r => 404 40404
		GET /subjects?deletedOnly=true => 200 ["r"]
		GET /schemas/ids/4 => 200 "version":1
		DELETE /subjects/e/versions/1?permanent=true => 404 40407
		DELETE /subjects/e/versions/latest => 200 1
		DELETE /subjects/e/versions/1 => 404 40406
		DELETE /subjects/e?permanent=true => 422 42206
		DELETE /subjects/r?permanent=true => 200 [1]
		DELETE /subjects/b%2Fc => 200
		DELETE /subjects/b%2Fc?permanent=true => 200`)
	b.Nodes[0].Kill(t)
	b.Nodes[0].Start(t)
	b.script(`
		GET /schemas/ids/1 => 200 int
		GET /schemas/ids/4 => 404 40403
		DELETE /config/a => 200 "FULL"
		POST /subjects/a/versions {"schema":"'float'","metadata":{"properties":{"k":"v"}}} => 200 "version":3,"id":5
		GET /subjects/a/metadata?key=k&value=v => 200 "id":5
		PUT /mode {"mode":"IMPORT"} => 422 force
		PUT /mode/i {"mode":"IMPORT"} => 200
		POST /subjects/i/versions {"schema":"'null'","id":1} => 422 another schema
		POST /subjects/i/versions {"schema":"'null'","id":50,"version":7} => 200 "version":7,"id":50
		POST /subjects/a/versions {"schema":"'double'"} => 200 "id":51
		PUT /mode {"mode":"READONLY"} => 200
		DELETE /subjects/a => 422 READONLY
		POST /subjects/n/versions {"schema":"'int'"} => 422 READONLY`)
	target.Value(kadm.NewClient(b.kafka).DeleteTopic(t.Context(), "__schemas"))
	b.script(`POST /subjects/n/versions {"schema":"'long'"} => 200 "version":1,"id":1`)
}

func TestLevels(t *testing.T) {
	b, ctx := start(t), t.Context()
	target.Must(b, b.registry.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	target.Value(b.registry.CreateSchema(ctx, "s", sr.Schema{Schema: `["null","int"]`}))
	target.Value(b.registry.CreateSchema(ctx, "s", sr.Schema{Schema: `["null","string"]`}))
	for level, want := range map[sr.CompatibilityLevel]string{
		sr.CompatBackward: "ttff", sr.CompatBackwardTransitive: "ftff", sr.CompatForward: "tftf",
		sr.CompatForwardTransitive: "fftf", sr.CompatFull: "tfff", sr.CompatFullTransitive: "ffff",
		sr.CompatNone: "tttt",
	} {
		target.Must(b, b.registry.SetCompatibility(ctx, sr.SetCompatibility{Level: level}, "s")[0].Err)
		for i, text := range []string{`["string","null"]`, `["null","int","string"]`, `"null"`, `"boolean"`} {
			if r, err := b.registry.CheckCompatibility(ctx, "s", -2, sr.Schema{Schema: text}); err != nil ||
				r.Is != (want[i] == 't') {
				t.Errorf("%s, %s: %+v, %v", level, text, r, err)
			}
		}
	}
}

func TestACLs(t *testing.T) {
	b := start(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true")
	b.script(`
		POST /subjects/secret-value/versions {"schema":"'int'"} => 200
		POST /subjects/read-key/versions {"schema":"'long'"} => 200
		PUT /mode/import {"mode":"IMPORT"} => 200`)
	for _, acl := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics("read").Allow("User:ANONYMOUS").Operations(kadm.OpRead),
		kadm.NewACLs().Topics("write").Allow("User:ANONYMOUS").Operations(kadm.OpWrite),
		kadm.NewACLs().Topics("secret").Clusters().Allow("User:other").Operations(kadm.OpAll),
	} {
		target.Value(kadm.NewClient(b.kafka).CreateACLs(t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral)))
	}
	b.script(`
		GET /subjects => 200 ["read-key"]
		GET /schemas?subjectPrefix=s => 200 []
		GET /schemas/ids/1 => 404 40403
		GET /schemas/ids/2 => 200 long
		GET /subjects/secret-value/versions/1 => 403 40301
		POST /compatibility/subjects/secret-value/versions {"schema":"'null'"} => 403
		POST /subjects/x {"schema":"'int'","references":[{"name":"n","subject":"secret-value","version":1}]} => 403
		POST /subjects/read-key/versions {"schema":"'double'"} => 403
		POST /subjects/import/versions {"schema":"'double'","id":99} => 403
		POST /subjects/write-value/versions {"schema":"'int'"} => 200
		GET /schemas/ids/1/subjects => 200 ["write-value"]
		DELETE /subjects/write-value => 403
		PUT /config/write-value {"compatibility":"NONE"} => 403
		PUT /config {"compatibility":"NONE"} => 403
		PUT /mode {"mode":"READONLY"} => 403`)
}

// Produce reveals neither the existence nor the schemas of a topic to a client that may not write to it.
func TestProduceErrors(t *testing.T) {
	b := start(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true")
	admin, versions := kadm.NewClient(b.kafka), kversion.Stable()
	target.Value(admin.CreateTopics(t.Context(), 1, 1,
		map[string]*string{"confluent.value.schema.validation": new("true")}, "open", "secret"))
	target.Value(admin.CreateACLs(t.Context(), kadm.NewACLs().Topics("secret").Allow("User:other").
		Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternPrefixed)))
	versions.SetMaxKeyVersion(int16(kmsg.Produce), 12) // the last with topic names
	client := b.Client(t, kgo.MaxVersions(versions))
	for name, want := range map[string]*kerr.Error{
		"open": kerr.UnknownTopicOrPartition, "missing": kerr.UnknownTopicOrPartition,
		"secret": kerr.TopicAuthorizationFailed, "secret-missing": kerr.TopicAuthorizationFailed,
	} {
		batch, req := record.NewBuilder(), kmsg.NewPtrProduceRequest()
		batch.Add(1, nil, []byte("invalid"))
		req.Topics = []kmsg.ProduceRequestTopic{
			{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 1, Records: batch.Build()}}},
		}
		resp, err := req.RequestWith(t.Context(), client)
		target.Must(b, err)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != want.Code || len(p.ErrorRecords) > 0 {
			t.Errorf("%s: %+v, want %v", name, p, want)
		}
	}
}

func TestAutoCreatedTopicIgnoresDefaults(t *testing.T) {
	b, req := start(t, "auto.create.topics.enable=true", "message.max.bytes=1024"), kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation, req.Topics = true, []kmsg.MetadataRequestTopic{{Topic: new("__schemas")}}
	target.Value(req.RequestWith(t.Context(), b.kafka.SeedBrokers()[0]))
	b.script(`POST /subjects/a/versions {"schema":"'int'` + strings.Repeat(" ", 2000) + `"} => 200`)
}

func TestTopicWithRetentionIsNotWritten(t *testing.T) {
	b := start(t)
	target.Value(kadm.NewClient(b.kafka).CreateTopic(t.Context(), 1, 1, nil, "__schemas"))
	b.script(`
		POST /subjects/a/versions {"schema":"'int'"} => 422 cleanup.policy
		POST /console/api/topics/__schemas/configs {"name":"cleanup.policy","value":"compact","confirmed":true} => 200
		POST /subjects/a/versions {"schema":"'int'"} => 200`)
}

func framed(id int, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), payload...)
}

// run requires an exit code and a part of the output.
func (b *broker) run(line, stdin string, code int, want string) {
	b.Helper()
	cmd := process.Command(b.Context(), highwater, strings.Fields(line)...)
	cmd.Stdin, cmd.Env = strings.NewReader(stdin), append(cmd.Env, "HIGHWATER_CLIENT_REGISTRY="+b.url)
	if r := process.RunCommand(b, time.Minute, cmd); r.Code != code || !strings.Contains(r.Stdout+r.Stderr, want) {
		b.Errorf("%s: %+v, want code %d and %q", line, r, code, want)
	}
}

func TestValidationAndCommands(t *testing.T) {
	b := start(t)
	b.run("schema register m - --type protobuf", `syntax="proto3"; message M {string s=1;}`, 0, "with ID 1")
	b.run("schema register t-value - --type protobuf --reference m.proto=m:1 --output json",
		`import "m.proto"; message O {optional M m=1;}`, 0, `"id": 2`)
	b.run("schema register string - --type avro", `"string"`, 0, "with ID 3")
	b.run("schema check m - --type protobuf", `message M {optional bool s=1;}`, 10, "FIELD_SCALAR_KIND_CHANGED at M.s")
	b.run("schema register string - --type avro", `"int"`, 10, "TYPE_MISMATCH")
	b.run("schema register string -", `"int"`, 2, "--type")
	b.run("schema delete string --version 0", "", 2, "positive")
	b.run("schema list", "", 0, "t-value  1        2   PROTOBUF")
	b.run("schema get --id 3", "", 0, `"string"`)
	b.run("schema get missing", "", 1, "not found")
	b.run("schema compatibility m --set full", "", 0, "FULL")

	admin := kadm.NewClient(b.kafka)
	topic, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{
		"confluent.value.schema.validation": new("true"), "confluent.key.schema.validation": new("true"),
		"confluent.key.subject.name.strategy": new("io.confluent.kafka.serializers.subject.RecordNameStrategy"),
	}, "t")
	target.Must(b, err)
	good, end := framed(2, "\x00\x0a\x03\x0a\x01a"), int64(0)
	// produce sends a valid record and then the given one. want is a part of the error, or empty.
	produce := func(key, value []byte, want string) {
		t.Helper()
		batch, req := record.NewBuilder(), kmsg.NewPtrProduceRequest()
		batch.Add(time.Now().UnixMilli(), framed(3, "\x02k"), good)
		batch.Add(time.Now().UnixMilli(), key, value)
		req.Topics = []kmsg.ProduceRequestTopic{
			{Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Build()}}},
		}
		resp, err := req.RequestWith(t.Context(), b.kafka)
		target.Must(b, err)
		p := resp.Topics[0].Partitions[0]
		if message := *cmp.Or(p.ErrorMessage, new("")); want == "" && p.ErrorCode == 0 && p.BaseOffset == end {
			end += 2
		} else if want == "" || p.ErrorCode != kerr.InvalidRecord.Code || len(p.ErrorRecords) != 1 ||
			p.ErrorRecords[0].RelativeOffset != 1 || !strings.Contains(message, want) {
			t.Errorf("%q %q: %+v %s, want %q", key, value, p, message, want)
		}
	}
	produce(nil, []byte("plain text"), "invalid value: no schema ID")
	produce(nil, []byte{}, "no schema ID")
	produce(nil, framed(0, ""), "schema 0 is not registered")
	produce(nil, framed(1, "\x00"), "schema 1 is not registered under subject t-value")
	produce(good, good, "invalid key")
	produce(nil, framed(2, "\x00\x08\x01"), "")
	target.Value(admin.AlterTopicConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: "schema.validation.mode", Value: new("payload")}}, "t"))
	produce(nil, framed(2, "\x00\x08\x01"), "field m")
	produce(framed(3, "\x04k"), good, "invalid key: does not match schema 3")
	produce(nil, nil, "")

	b.run("produce t -b "+b.Bootstrap(), "plain text", 1, "may lack a schema")
	b.run("schema delete t-value --permanent --dry-run", "", 1, "must be soft-deleted first")
	b.run("schema delete t-value --dry-run", "", 0, "Would delete 1")
	b.run("schema delete t-value", "", 0, "Deleted 1")
	for name, want := range map[string]error{"t": kerr.InvalidRecord, "__schemas": kerr.InvalidTopicException} {
		r := &kgo.Record{Topic: name, Key: framed(3, "\x00"), Value: good}
		if err := b.Client(t).ProduceSync(t.Context(), r).FirstErr(); !errors.Is(err, want) {
			t.Errorf("produce to %s: %v, want %v", name, err, want)
		}
	}
	b.script(`POST /console/api/topics/t/browse {"from":"beginning"} => 200 {\"m\":{\"s\":\"a\"}}`)
	consume := "consume t --decode -f %o=%k=%v; -b " + b.Bootstrap()
	b.run(consume, "", 0, `2="k"={"m":{"s":"a"}};3==;highwater: partition 0, offset 1 does not match schema 2`)
	b.run(consume+" --registry "+process.FreeAddress(t), "", 1, "--registry")
}
