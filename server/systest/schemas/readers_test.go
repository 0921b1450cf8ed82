package schemas

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// storedCase is a schema with a payload that decodes as {"a":1}.
type storedCase struct {
	kind          sr.SchemaType
	text, payload string
}

// lenientCases are schemas that the registry accepts, although a strict parser refuses them.
func lenientCases() []storedCase {
	avro := func(before, fields string) storedCase {
		return storedCase{sr.TypeAvro, before + `{"type":"record","name":"R","fields":[` + fields + `]}`, "\x02"}
	}
	union := func(branches string) storedCase {
		c := avro("", `{"name":"a","type":["int",`+branches+`]}`)
		c.payload = "\x00\x02"
		return c
	}
	json := func(text string) storedCase { return storedCase{sr.TypeJSON, text, `{"a":1}`} }
	const fixed = `{"type":"fixed","name":"F","size":1}`
	const cyclic = `{"$defs":{"N":{"type":"array","items":{"$ref":"N"},"$id":"N"}},"$ref":"N"}` // from TypeBox
	return []storedCase{
		avro("/* licence */ ", `{"name":"a","type":"int"}`),
		avro("", `{"name":"a","type":"int","order":"IGNORE"}`),
		{sr.TypeAvro, `{"type":"record","name":"R","fields":[{"name":"a","type":"float","default":"1.5f"}]}`,
			"\x00\x00\x80\x3f"},
		union(fixed + `,{"type":"array","items":` + fixed + `}`),
		union(`{"type":"array","items":"F"},` + fixed),
		union(`{"type":"enum","name":"E","symbols":["A"],"default":null}`),
		json(`{"required":["a","a"],"properties":{"a":{"required":true,"title":null}}}`),
		json(`{"$schema":"urn:unknown","properties":{"a":{"$ref":"#/$defs/n"}},"definitions":{"n":{"enum":[1,1]}}}`),
		json(`{"properties":{"b":{"type":"array","items":[],"additionalItems":false}}}`),
		json(`{"properties":{"b":` + cyclic + `,"c":` + cyclic + `}}`),
		{sr.TypeProtobuf, `syntax = "proto3"; message M { int32 a = 1 [(confluent.field_meta).doc = "d"]; }`,
			"\x00\x08\x01"},
	}
}

// protobufSources use each part of the language. Serializers register their descriptors.
var protobufSources = []string{
	`syntax = "proto2"; package a.b; option java_package = "x"; message M { required int32 a = 1 [default = -5];
		optional group G = 2 { repeated sint64 n = 3 [packed = true]; } optional bytes b = 4 [default = "\000\377\""];
		optional double d = 5 [default = -inf]; optional E e = 6 [default = Y]; extensions 100 to max;
		reserved 7, 9 to 11; reserved "old"; enum E { option allow_alias = true; X = 1; Y = 1; reserved 5; }
		extend M { optional string inner = 101; } } extend M { repeated M outer = 100; }`,
	`syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
		message M { message A {} optional int32 a = 1 [(confluent.field_meta).doc = "d"]; map<string, A> m = 2;
		oneof o { google.protobuf.Timestamp t = 4; string s = 3 [json_name = "S", deprecated = true]; } message B {}
		map<int32, E> message = 5; optional B b = 6; } enum E { Z = 0; }
		service S { rpc Call(stream M) returns (M.A) { option idempotency_level = IDEMPOTENT; } }`,
	`edition = "2023"; option features.field_presence = IMPLICIT; message M { int32 a = 1; reserved old;
		M m = 2 [features.message_encoding = DELIMITED];
		repeated int32 n = 3 [features.repeated_field_encoding = EXPANDED];
		enum E { option features.enum_type = CLOSED; X = 1; } }`,
	`edition = "2024"; message M { int32 a = 1; }`,
	`edition = "2024"; package p; import "google/protobuf/timestamp.proto"; import option "confluent/meta.proto";
		option features.enforce_naming_style = STYLE_LEGACY; export message M {
		int32 a = 1 [(confluent.field_meta).doc = "d"]; google.protobuf.Timestamp sentAt = 2; export enum E { X = 0; }
		local message N {} } local enum F { Y = 0; }`,
}

// Strict parsers read each form in which the registry serves a schema, and the registry accepts it again as the same
// schema. Its records can be decoded.
func TestStrictReaders(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "installs the parsers of other languages")
	b, cases := start(t), lenientCases()
	var written, sources []readRequest
	for _, c := range cases {
		written = append(written, readRequest{Type: c.kind.String(), Text: c.text})
	}
	for i, refusal := range refusals(t, written) {
		if refusal == "" {
			t.Errorf("%s tests nothing, because strict parsers accept it", written[i].Text)
		}
	}
	for _, text := range protobufSources {
		sources = append(sources, readRequest{Type: "PROTOBUF", Text: text})
	}
	for i, r := range answerEach[readResult](t, generators, "read.py", sources) {
		if r.Error != "" {
			t.Fatalf("%s: %s", sources[i].Text, r.Error)
		}
		cases = append(cases, storedCase{sr.TypeProtobuf, r.Descriptor, "\x00\x08\x01"})
	}

	b.CreateTopic(t, "t", 1)
	var served []readRequest
	want := ""
	for i, c := range cases {
		id, forms := b.registerAndFetch(fmt.Sprint("s", i), c)
		served = append(served, forms...)
		if j := i - len(written); j >= 0 && b.register(fmt.Sprint("s", i), c.kind, sources[j].Text) != id {
			t.Errorf("%s differs from the descriptor that protoc compiles it to", sources[j].Text)
		}
		r := &kgo.Record{Topic: "t", Value: framed(id, c.payload)}
		target.Must(t, b.kafka.ProduceSync(t.Context(), r).FirstErr())
		want += `{"a":1}` + "\n"
	}
	for i, refusal := range refusals(t, served) {
		if refusal != "" {
			t.Errorf("%s: %s", served[i].Text, refusal)
		}
	}
	b.run("consume t --decode -b "+b.Bootstrap(), "", 0, want)
}

// refusals returns for each schema the errors of the parsers for Python and JavaScript, or "".
func refusals(t *testing.T, schemas []readRequest) (all []string) {
	javaScript := answerEach[readResult](t, generators, "read.cjs", schemas)
	for i, python := range answerEach[readResult](t, generators, "read.py", schemas) {
		all = append(all, python.Error+javaScript[i].Error)
	}
	return all
}

// registerAndFetch returns the forms in which the registry serves a schema. It requires the same ID for each of them.
func (b *broker) registerAndFetch(subject string, c storedCase) (id int, forms []readRequest) {
	id = b.register(subject, c.kind, c.text)
	formats := [][]sr.Param{nil}
	if c.kind == sr.TypeProtobuf {
		formats = append(formats, []sr.Param{sr.Format("serialized")})
	}
	for _, format := range formats {
		s := target.Value(b.registry.SchemaByID(sr.WithParams(b.Context(), format...), id))
		forms = append(forms, readRequest{Type: c.kind.String(), Text: s.Schema})
		if b.register(subject, c.kind, s.Schema) != id || b.register(subject, c.kind, c.text) != id {
			b.Errorf("%s is served as another schema:\n%s", c.text, s.Schema)
		}
	}
	return id, forms
}

// register returns the schema's ID.
func (b *broker) register(subject string, kind sr.SchemaType, text string) int {
	s, err := b.registry.CreateSchema(b.Context(), subject, sr.Schema{Type: kind, Schema: text})
	if err != nil {
		b.Fatalf("%s: %v", text, err)
	}
	return s.ID
}

// A serializer that does not count the types of maps gets the subject and the JSON of the type that it meant.
func TestAmbiguousMessageIndexes(t *testing.T) {
	b := start(t)
	b.CreateTopic(t, "t", 1, "confluent.value.schema.validation=true", "schema.validation.mode=payload",
		"confluent.value.subject.name.strategy=RecordNameStrategy")
	id := b.register("O.B", sr.TypeProtobuf, `syntax = "proto3";
		message O { map<string,string> m=1; message A {int32 a=1;} message B {string b=1; int32 c=2;} }`)
	for _, data := range []string{"", "\x0a\x01x", "\x10\x07", "\x08\x01"} { // the last is an A
		r := &kgo.Record{Topic: "t", Value: framed(id, "\x04\x00\x02"+data)}
		if err := b.kafka.ProduceSync(t.Context(), r).FirstErr(); (err != nil) != (data == "\x08\x01") {
			t.Errorf("%q: %v", data, err)
		}
	}
	b.run("consume t --decode -f %v; -b "+b.Bootstrap(), "", 0, `{};{"b":"x"};{"c":7};`)
}

// One subject's comment does not reach the readers of another that has the same schema.
func TestAvroComment(t *testing.T) {
	start(t).script(`
		POST /subjects/a/versions {"schema":"/* licence */ ['null','int']"} => 200 "id":1
		POST /subjects/b/versions {"schema":"['null','int']"} => 200 "id":1
		GET /schemas/ids/1 => 200 "schema":"[\"null\",\"int\"]"`)
}
