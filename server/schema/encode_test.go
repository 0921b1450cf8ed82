package schema

import "testing"

func encodeJSON(t *testing.T, s *Schema, message, text string) (string, error) {
	t.Helper()
	e, err := NewEncoder(s, 7, message)
	if err != nil {
		return "", err
	}
	data, err := e.Encode(t.Context(), []byte(text))
	return string(data), err
}

// The bytes follow the specifications of Avro and Protobuf.
func TestEncoder(t *testing.T) {
	const id = "\x00\x00\x00\x00\x07"
	const nested = `syntax="proto3"; package p; message A {} message B { message C { int32 n=1; } }`
	optional := record(`{"name":"a","type":["null","string"],"default":null},{"name":"b","type":"long","default":27}`)
	for _, c := range []struct{ kind, schema, message, text, want string }{
		{Avro, optional, "", `{}`, "\x00\x36"},
		{Avro, optional, "", `{"b":-64,"a":"foo"}`, "\x02\x06foo\x7f"},
		{Avro, optional, "", `{"a":{"string":"x"}}`, "\x02\x02x\x36"},
		{Avro, `{"type":"array","items":"long"}`, "", `[3,27]`, "\x04\x06\x36\x00"},
		{Avro, `{"type":"map","values":"boolean"}`, "", `{"b":true,"a":false}`, "\x04\x02a\x00\x02b\x01\x00"},
		{Avro, `{"type":"enum","name":"E","symbols":["A","B"]}`, "", `"B"`, "\x02"},
		{Avro, `{"type":"fixed","name":"F","size":2}`, "", `"\u00ff\u0000"`, "\xff\x00"},
		{Avro, `"bytes"`, "", `"\u00ff"`, "\xff"},
		{Avro, `["null","bytes"]`, "", `"\u00ff"`, "\x02\x02\xff"},
		{Avro, `"float"`, "", `"-Infinity"`, "\x00\x00\x80\xff"},
		{Avro, `["int","float","double"]`, "", `0.1`, "\x04\x9a\x99\x99\x99\x99\x99\xb9\x3f"},
		{Avro, `["int","long"]`, "", `2147483648`, "\x02\x80\x80\x80\x80\x10"},
		{Avro, `["double","long"]`, "", `9007199254740993`, "\x02\x82\x80\x80\x80\x80\x80\x80\x20"},
		{Avro, `["bytes","string"]`, "", `"a"`, "\x02\x02a"},
		{Protobuf, proto3(`int32 n = 1;`), "", `{"n":150}`, "\x00\x08\x96\x01"},
		{Protobuf, nested, "B.C", `{"n":1}`, "\x04\x02\x00\x08\x01"},
		{JSON, `{"required":["a"]}`, "", `{"a":1}`, `{"a":1}`},
	} {
		if got, err := encodeJSON(t, mustCompile(t, c.kind, c.schema), c.message, c.text); got != id+c.want {
			t.Errorf("%s as %s: got %q, %v, want %q", c.text, c.schema, got, err, c.want)
		}
	}
	for _, c := range []struct{ kind, schema, message, text, want string }{
		{Avro, optional, "", `{"c":1}`, `no field "c"`},
		{Avro, optional, "", `{"a":1}`, "field a: 1 is not a value of the type string"},
		{Avro, optional, "", `{"b":1.5}`, "field b"},
		{Avro, optional, "", `{"b":1,"b":2}`, "duplicate"},
		{Avro, `"boolean"`, "", `{}`, "boolean"},
		{Avro, `"bytes"`, "", `"€"`, "bytes"},
		{Avro, `{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`, "", `"12.34"`, "decimal(6,2)"},
		{Protobuf, proto3(`int32 n = 1;`), "", `{"m":1}`, "unknown field"},
		{Protobuf, nested, "D", `{}`, "no message type"},
		{JSON, `{"required":["a"]}`, "", `{}`, "missing property"},
	} {
		_, err := encodeJSON(t, mustCompile(t, c.kind, c.schema), c.message, c.text)
		expect(t, c.text, err, c.want)
	}
}
