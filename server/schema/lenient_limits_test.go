package schema

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoregistry"
)

// A part that is ignored must make a schema accept more, wherever it is.
func TestRepair_RejectsNoValidPayload(t *testing.T) {
	const (
		lower, upper = `{"pattern":"^\\p{javaLowerCase}+$"}`, `{"pattern":"^\\p{javaUpperCase}+$"}`
		draft2020    = `"$schema":"https://json-schema.org/draft/2020-12/schema",`
	)
	for _, c := range [][3]string{ // the schema's keywords, a valid payload and an invalid one
		{`"type":"string","oneOf":[` + lower + "," + upper + `]`, `"a"`, "1"},
		{`"type":"string","not":` + upper, `"a"`, "1"},
		{`"type":"string","if":` + upper + `,"then":{"minLength":2}`, `"a"`, "1"},
		{`"type":"object","not":{"properties":{"k":{"$ref":"#/definitions/u"}}},"definitions":{"u":` + upper + `}`,
			`{"k":"a"}`, "1"},
		{`"oneOf":[{"type":"string"},{"type":"object","properties":{"k":5}},{"type":"object","required":["k"]}]`,
			`{"k":1}`, "1"},
		{draft2020 + `"contains":` + upper + `,"maxContains":1`, `["a","A"]`, "[]"},
		{draft2020 + `"type":"object","allOf":[{"$ref":"absent"}],"unevaluatedProperties":false`, `{"k":1}`, "1"},
		// The keywords that do not depend on the ignored part still apply.
		{`"properties":{"a":` + lower + `,"b":{"not":{"type":"null"}}}`, `{"b":1}`, `{"b":null}`},
		{`"properties":{"a":` + lower + `},"oneOf":[{"required":["a"]},{"required":["b"]}]`, `{"b":1}`,
			`{"a":"a","b":1}`},
	} {
		s := mustCompile(t, JSON, "{"+c[0]+"}")
		expect(t, c[0], validate(s, Payload{Data: []byte(c[1])}), "")
		if s.CheckNew() == nil || validate(s, Payload{Data: []byte(c[2])}) == nil {
			t.Errorf("%s: it is valid as a new schema, or %s is valid for it", c[0], c[2])
		}
	}
}

func TestRepair_AcceptsAnyNumberOfFaults(t *testing.T) {
	const n = 2 * maxRepairs
	references := strings.ReplaceAll(repeat(n, `{"$ref":"@/components/c#"}`, ","), "@", "#")
	for _, text := range []string{
		`{"components":{` + repeat(n, `"c#":{"type":"int","minimum":1}`, ",") + `},"allOf":[` + references + `]}`,
		`{"$schema":"htp://json-schema.org/draft-07/schema#","minimum":1}`,
	} {
		s := mustCompile(t, JSON, text)
		if validate(s, Payload{Data: []byte("1")}) != nil || validate(s, Payload{Data: []byte("0")}) == nil {
			t.Errorf("%.100s: the minimum does not apply", text)
		}
	}
}

func TestRepair_LimitsItsWork(t *testing.T) {
	_, err := compileWith(JSON, `{"properties":{`+repeat(maxSubschemas, `"a#":1`, ",")+`}}`)
	expect(t, "values that become subschemas", err, "objects and booleans")
	_, err = compileWith(Protobuf, proto3(repeat(maxRepeatedFields+2, "optional int32 f = #;", "")))
	expect(t, "repeated fields", err, "repeat a name")

	for _, text := range []string{
		proto3(strings.Repeat(" ", 1000) + repeat(10, "int32 f# = 0;", "")),
		`syntax="proto3"; package ` + repeat(30, "p", ".") + "; message M {" + repeat(10, "X f# = #;", "") + "}",
	} {
		err := func() (err error) {
			defer recoverError(&err)
			l := lenientLinker{schema: &protobufSchema{files: &protoregistry.Files{}}, steps: new(steps(1000))}
			_, err = l.add("other", text)
			return err
		}()
		expect(t, text, err, "work limit")
	}
}

// Two cycles of different lengths meet again only after the product of their lengths.
func TestReads_LimitsItsDepth(t *testing.T) {
	cycle := func(n int, item, separator string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf(item, i, (i+1)%n)
		}
		return strings.Join(items, separator)
	}
	avro := func(n int) *Schema {
		return mustCompile(t, Avro,
			"["+cycle(n, `{"type":"record","name":"n%d.R","fields":[{"name":"f","type":"n%d.R"}]}`, ",")+"]")
	}
	expect(t, "short Avro cycles", avro(5).Reads(avro(7)), "")
	expect(t, "long Avro cycles", avro(67).Reads(avro(71)), "work limit")

	types := cycle(67, "message W%d {map<int32,W%d> f=2;}", "") + cycle(71, "message R%d {map<int32,R%d> f=2;}", "")
	writer := mustCompile(t, Protobuf, proto3("W0 f=2;")+types)
	reader := mustCompile(t, Protobuf, proto3("map<int32,R0> f=2;")+types)
	expect(t, "Protobuf cycles", reader.Reads(writer), "work limit")
}
