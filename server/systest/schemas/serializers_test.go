package schemas

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const schemaIDHeader = "__value_schema_id"

// serdeScripts are in testdata/serializers.
var serdeScripts = []string{"serde.py", "serde.cjs"}

// serdeJob asks a script to read Data or, without that, to write Value.
type serdeJob struct {
	URL, Topic, Format string
	Schema             sr.Schema // as an application has it, without rules
	Descriptors        [][]byte  // of Protobuf files, which stand for generated code
	Register           bool      // the serializer registers its schema, instead of using the latest version
	GUID               bool      // a header names the schema
	serdeResult
}

type serdeResult struct {
	Value        map[string]any
	Data, Header []byte
	Error        string
}

// personSchemas has, for each format, the name of a reference, its schema and a schema that uses it. FIELD stands for a
// name that differs between the contexts.
var personSchemas = map[sr.SchemaType][3]string{
	sr.TypeAvro: {
		"shop.Address", `{"type":"record","name":"shop.Address","fields":[{"name":"FIELD","type":"string"}]}`,
		`{"type":"record","name":"shop.Person","fields":[{"name":"ssn","type":"string"},` +
			`{"name":"address","type":"shop.Address"}]}`,
	},
	sr.TypeJSON: {
		"address.json", `{"type":"object","properties":{"FIELD":{"type":"string"}},"required":["FIELD"]}`,
		`{"title":"Person","type":"object","properties":{"ssn":{"type":"string"},"address":{"$ref":"address.json"}}}`,
	},
	sr.TypeProtobuf: {
		"address.proto", `syntax = "proto3"; package shop; message Address { string FIELD = 1; }`,
		`syntax = "proto3"; package shop; import "address.proto"; message Other {} ` +
			`message Person { string ssn = 1; Address address = 2; }`,
	},
}

// serdeTopic is a topic with one format and context.
type serdeTopic struct {
	job     serdeJob
	path    string // of the context
	field   string
	written int
}

func (s *serdeTopic) value(ssn string) map[string]any {
	return map[string]any{"ssn": ssn, "address": map[string]any{s.field: "Paris"}}
}

// createSerdeTopics registers the same subjects with the same IDs in two contexts, where they mean different schemas.
// The default context has its rules in each version, and the other one has them in its settings.
func (b *broker) createSerdeTopics() (topics []*serdeTopic) {
	// @confluentinc/schemaregistry 1.10.1 applies only the second rule to Protobuf messages.
	nine := rules(rule("message", "size(message.ssn) == 9"),
		strings.Replace(rule("field", "name == 'ssn'; size(value) == 9"), "CEL", "CEL_FIELD", 1))
	b.script(`PUT /config/:.prod: {"overrideRuleSet":` + nine + `} => 200`)
	for _, format := range []sr.SchemaType{sr.TypeAvro, sr.TypeJSON, sr.TypeProtobuf} {
		for context, field := range map[string]string{"default": "city", "prod": "town"} {
			texts, name := personSchemas[format], strings.ToLower(context+"-"+format.String())
			s := &serdeTopic{field: field, job: serdeJob{Topic: name, Format: format.String(), Schema: sr.Schema{
				Type: format, Schema: texts[2],
				References: []sr.SchemaReference{{Name: texts[0], Subject: texts[0], Version: 1}},
			}}}
			person := s.job.Schema
			if context == "default" {
				target.Must(b, json.Unmarshal([]byte(nine), &person.SchemaRuleSet))
			} else {
				s.path = "/contexts/.prod"
			}
			registry := registryClient(b.url + s.path)
			address := sr.Schema{Type: format, Schema: strings.ReplaceAll(texts[1], "FIELD", field)}
			target.Value(registry.CreateSchema(b.Context(), texts[0], address))
			target.Value(registry.CreateSchema(b.Context(), name+"-value", person))
			if format == sr.TypeProtobuf {
				s.job.Descriptors = [][]byte{
					b.descriptor(registry, texts[0], texts[0]), b.descriptor(registry, name+"-value", "person.proto"),
				}
			}
			target.Value(kadm.NewClient(b.kafka).CreateTopic(b.Context(), 1, 1, map[string]*string{
				"confluent.value.schema.validation": new("true"), "schema.validation.mode": new("payload"),
				contextConfig: &context,
			}, name))
			topics = append(topics, s)
		}
	}
	return topics
}

// descriptor returns the first version of a subject as a file descriptor with the given name.
func (b *broker) descriptor(registry *sr.Client, subject, file string) []byte {
	s := target.Value(registry.SchemaByVersion(sr.WithParams(b.Context(), sr.Format("serialized")), subject, 1))
	named := append([]byte{0x0a, byte(len(file))}, file...) // field 1, of which the last value counts
	return append(target.Value(base64.StdEncoding.DecodeString(s.Schema.Schema)), named...)
}

// writeWith publishes a record for each setting of a script's serializer. Once that has registered its schema, the rule
// must still refuse an invalid value.
func (b *broker) writeWith(script string, topics []*serdeTopic) {
	var jobs []serdeJob
	for _, s := range topics {
		job := s.job
		job.URL, job.Value = b.url+s.path, s.value("123456789")
		for i := range 4 {
			job.Register, job.GUID = i < 2, i%2 == 1
			jobs = append(jobs, job)
		}
		s.written += 4
		job.Value = s.value("1")
		jobs = append(jobs, job)
	}
	for i, r := range answerEach[serdeResult](b.T, serializers, script, jobs) {
		job := jobs[i]
		about := fmt.Sprintf("%s writes to %s (register %t, GUID %t)", script, job.Topic, job.Register, job.GUID)
		if job.Value["ssn"] == "1" {
			if !strings.Contains(r.Error, ") == 9") {
				b.Errorf("%s: got %+v, want a violation of the rule", about, r)
			}
			continue
		}
		record := &kgo.Record{Topic: job.Topic, Value: r.Data}
		if job.GUID {
			record.Headers = []kgo.RecordHeader{{Key: schemaIDHeader, Value: r.Header}}
		}
		if err := b.kafka.ProduceSync(b.Context(), record).FirstErr(); err != nil || r.Error != "" {
			b.Fatalf("%s: %s %v", about, r.Error, err)
		}
	}
}

// readAll requires each script, and consume --decode, to read every record.
func (b *broker) readAll(topics []*serdeTopic) {
	var jobs []serdeJob
	for _, s := range topics {
		consumer, want := b.Client(b, kgo.ConsumeTopics(s.job.Topic)), len(jobs)+s.written
		for len(jobs) < want {
			fetches := consumer.PollFetches(b.Context())
			target.Must(b, fetches.Err())
			for _, r := range fetches.Records() {
				job := s.job
				job.URL, job.Data, job.Value = b.url+s.path, r.Value, s.value("123456789")
				for _, h := range r.Headers {
					job.Header = h.Value
				}
				jobs = append(jobs, job)
			}
		}
		r := b.Command(b, "consume", s.job.Topic, "--registry", b.url)
		if n := strings.Count(r.Stdout, `{"`+s.field+`":"Paris"}`); n != s.written {
			b.Errorf("consume decodes %d of the %d records of %s: %+v", n, s.written, s.job.Topic, r)
		}
		versions := target.Value(registryClient(b.url+s.path).SubjectVersions(b.Context(), s.job.Topic+"-value"))
		if len(versions) != 1 {
			b.Errorf("the serializers have added versions for %s: %v", s.job.Topic, versions)
		}
	}
	for _, script := range serdeScripts {
		for i, r := range answerEach[serdeResult](b.T, serializers, script, jobs) {
			if job := jobs[i]; !reflect.DeepEqual(r.Value, job.Value) {
				b.Errorf("%s reads %q (header %x) of %s: got %+v", script, job.Data, job.Header, job.Topic, r)
			}
		}
	}
	b.Logf("both languages have read %d records", len(jobs))
}

// Confluent's serializers for Python and JavaScript read each other's records, before and after a migration.
func TestSerializers(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "installs Confluent's serializers with pip and npm")
	source := start(t)
	topics := source.createSerdeTopics()
	exchange := func(b *broker) {
		for _, script := range serdeScripts {
			b.writeWith(script, topics)
		}
		b.readAll(topics)
	}
	exchange(source)
	copied := source.another()
	copied.migrateFrom(source, "(default|prod)-.*")
	source.Nodes[0].Kill(t)
	exchange(copied)
}
