package schema

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// Each payload is small, and its JSON takes a few hundred kilobytes.
func TestDecode_ChargesForOutput(t *testing.T) {
	const items = 500
	name := strings.Repeat("A", 900)
	array := func(item string) string {
		return string(binary.AppendVarint(nil, items)) + strings.Repeat(item, items) + "\x00"
	}
	field := func(number protowire.Number, value string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value))
	}
	enums := "enum E {" + name + "=0;} message N {repeated E e=1;}"
	packed := field(1, strings.Repeat("\x00", items))
	for _, c := range [][4]string{
		{"symbols", Avro, `{"type":"enum","name":"E","symbols":["` + name + `"]}`, array("\x00")},
		{"field names", Avro, `{"type":"record","name":"R","fields":[{"name":"` + name + `","type":"null"}]}`,
			array("")},
		{"escapes", Avro, `"string"`, array("\xc8\x01" + strings.Repeat("\x01", 100))},
		{"symbols", Protobuf, enums, "\x00" + packed},
		{"field names", Protobuf, "message M {repeated M m=1; bool " + name + "=2;}",
			"\x00" + strings.Repeat(field(1, "\x10\x01"), items)},
		{"defaults", Protobuf, "message M {repeated M m=1; bool " + name + "=2;}",
			"\x00" + strings.Repeat(field(1, ""), items)},
		{"Any", Protobuf, `import "google/protobuf/any.proto"; message M {google.protobuf.Any a=1;}` + enums,
			"\x00" + field(1, field(2, packed)) + field(1, field(1, "x/N"))},
	} {
		text := `syntax="proto3";` + c[2]
		if c[1] == Avro {
			text = `{"type":"array","items":` + c[2] + `}`
		}
		s, p := mustCompile(t, c[1], text), Payload{Data: []byte(c[3]), WithDefaults: c[0] == "defaults"}
		json, err := s.Decode(p, 4<<20)
		if err != nil || len(json) < 300_000 {
			t.Fatalf("%s %s: got %d bytes and %v", c[1], c[0], len(json), err)
		}
		_, err = s.Decode(p, 2*int64(len(json)))
		expect(t, c[1]+" "+c[0], err, "memory limit")
	}
}

func TestJSON_ChargesForPatterns(t *testing.T) {
	patterns := func(n int, pattern string) string {
		var list []string
		for i := range n {
			list = append(list, fmt.Sprintf(`{"pattern":"%s%d"}`, pattern, i))
		}
		return `{"anyOf":[` + strings.Join(list, ",") + `]}`
	}
	for _, c := range [][2]string{
		{patterns(20, `^\\p{L}{1,255}$`), ""},
		{patterns(1, `(`+strings.Repeat("a", 250)+`){1000}`), "work limit"},
		{patterns(15, strings.Repeat(`\\pL`, 100)), "work limit"},
		{patterns(2, `(?=a)`+strings.Repeat("(a)", 100)), ""},
		{patterns(10, `(?=a)`+strings.Repeat("(a)", maxCaptures-1)), "work limit"},
		{patterns(10, `(?i)(?=a)`+strings.Repeat(`\\d`, 1000)), "work limit"},
	} {
		_, err := compileWith(JSON, c[0])
		expect(t, c[0], err, c[1])
	}
	expect(t, "groups", mustCompile(t, JSON, patterns(1, strings.Repeat("(?=a)", maxCaptures+1))).CheckNew(), "groups")
	if _, suitsRE2 := translatePattern("(?i)[à-é]"); suitsRE2 {
		t.Error("RE2 folds the case of a range that may be wide")
	}
	s := mustCompile(t, JSON, `{"pattern":"^\\p{L}{1,9}$"}`)
	expect(t, "letters", validate(s, Payload{Data: []byte(`"é"`)}), "")
	expect(t, "digits", validate(s, Payload{Data: []byte(`"1a"`)}), `pattern '^`)

	s = mustCompile(t, JSON, `{"pattern":"(?=a)(?:(?:a|){300}){300}"}`)
	expect(t, "empty iterations", validate(s, Payload{Data: []byte(`"a"`)}), "work limit")
}
