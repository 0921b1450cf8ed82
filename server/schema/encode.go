package schema

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Encoder converts JSON, as Schema.Decode writes it, to the wire format of one schema.
type Encoder struct {
	schema    *Schema
	prefix    []byte
	encode    func(dst, text []byte) ([]byte, error)
	workspace *Workspace
}

// NewEncoder returns an Encoder for s, which is registered under id. message is the name of a Protobuf type, or "" for
// the first one.
func NewEncoder(s *Schema, id int32, message string) (*Encoder, error) {
	e := &Encoder{
		schema: s, prefix: binary.BigEndian.AppendUint32([]byte{0}, uint32(id)),
		workspace: NewWorkspace(maxWorkspaceBytes, nil, nil),
		encode:    func(dst, text []byte) ([]byte, error) { return append(dst, text...), nil },
	}
	if f, ok := s.format.(*protobufSchema); ok {
		return e, e.useMessage(f, message)
	}
	if message != "" {
		return nil, fmt.Errorf("the schema is %s, which has no message types", s.Type)
	}
	if f, ok := s.format.(*avroSchema); ok {
		e.encode = f.encode
	}
	return e, nil
}

// Encode returns the schema's ID followed by the value of text. It fails if that does not match the schema.
func (e *Encoder) Encode(ctx context.Context, text []byte) (_ []byte, err error) {
	defer recoverError(&err)
	if _, err := jsontext.AppendFormat(nil, text); err != nil { // This also refuses repeated names.
		return nil, err
	}
	data, err := e.encode(slices.Clone(e.prefix), text)
	if err != nil {
		return nil, err
	}
	_, p, err := Split(data, nil)
	return data, cmp.Or(err, e.workspace.Validate(ctx, e.schema, p))
}

func (e *Encoder) useMessage(s *protobufSchema, name string) error {
	file := s.indexedFile()
	var found protoreflect.Descriptor
	if name == "" && file.Messages().Len() > 0 {
		found = file.Messages().Get(0)
	}
	for _, full := range []string{name, string(file.Package()) + "." + name} {
		if d, err := s.files.FindDescriptorByName(protoreflect.FullName(full)); err == nil {
			found = d
		}
	}
	message, ok := found.(protoreflect.MessageDescriptor)
	if !ok || message.ParentFile().Path() != file.Path() {
		return fmt.Errorf("the schema defines no message type %q", name)
	}
	var indexes []int
	for d := found; d.Parent() != nil; d = d.Parent() {
		indexes = slices.Insert(indexes, 0, d.Index())
	}
	if slices.Equal(indexes, []int{0}) { // Serializers abbreviate this path to a count of 0.
		indexes = nil
	}
	e.prefix = binary.AppendVarint(e.prefix, int64(len(indexes)))
	for _, i := range indexes {
		e.prefix = binary.AppendVarint(e.prefix, int64(i))
	}
	options := protojson.UnmarshalOptions{Resolver: dynamicpb.NewTypes(s.files), RecursionLimit: MaxDepth}
	e.encode = func(dst, text []byte) ([]byte, error) {
		m := dynamicpb.NewMessage(message)
		if err := options.Unmarshal(text, m); err != nil {
			return nil, err
		}
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, m)
	}
	return nil
}

// encode is the inverse of decode. The Avro library cannot serve, because it does not parse all stored schemas.
func (s *avroSchema) encode(dst, text []byte) ([]byte, error) {
	v, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	if raw, ok := avroBytes(v); ok && s.root.kind == "bytes" { // Serializers write these without a length.
		return append(dst, raw...), checkDecimal(s.root, raw)
	}
	w := avroWriter{data: dst, steps: steps(100_000 + 100*len(text))}
	err = w.value(s.root, v, 0)
	return w.data, err
}

// avroWriter writes JSON values in Avro's binary encoding.
type avroWriter struct {
	data  []byte
	steps steps // limits the attempts at the branches of nested unions
}

func (w *avroWriter) long(n int) { w.data = binary.AppendVarint(w.data, int64(n)) }

func (w *avroWriter) text(s string) {
	w.long(len(s))
	w.data = append(w.data, s...)
}

// avroBytes converts a string in which each code point stands for one byte.
func avroBytes(v any) (raw []byte, ok bool) {
	text, ok := v.(string)
	for _, r := range text {
		raw, ok = append(raw, byte(r)), ok && r <= math.MaxUint8
	}
	return raw, ok
}

// checkDecimal refuses bytes that are far too many for a decimal, such as its digits as text.
func checkDecimal(t *avroType, raw []byte) error {
	significant := max(len(bytes.TrimLeft(raw, "\x00")), 1)
	if len(raw) > 0 && raw[0] == 0xff {
		significant = len(raw) - slices.IndexFunc(append(slices.Clip(raw), 0), func(b byte) bool { return b != 0xff })
	}
	if t.precision > 0 && float64(8*(significant-1)) > float64(t.precision)*math.Log2(10) {
		return fmt.Errorf("the value exceeds decimal(%d,%d): write the bytes of its unscaled number, not its digits",
			t.precision, t.scale)
	}
	return nil
}

func avroFloat(v any, bits int) (float64, bool) {
	number, ok := v.(json.Number)
	if text, _ := v.(string); text == "NaN" || text == "Infinity" || text == "-Infinity" {
		number, ok = json.Number(text), true
	}
	f, err := strconv.ParseFloat(string(number), bits)
	return f, ok && err == nil
}

func (w *avroWriter) value(t *avroType, v any, depth int) error {
	w.steps.spend(1)
	if depth > MaxDepth {
		panic(errTooDeep)
	}
	text, isText := v.(string)
	items, isArray := v.([]any)
	object, isObject := v.(map[string]any)
	ok := false
	switch t.kind {
	case "null":
		ok = v == nil
	case "boolean":
		w.data, ok = append(w.data, 0), v == true || v == false
		if v == true {
			w.data[len(w.data)-1] = 1
		}
	case "int", "long":
		number, _ := v.(json.Number)
		n, err := number.Int64()
		w.data, ok = binary.AppendVarint(w.data, n), err == nil && (t.kind == "long" || n == int64(int32(n)))
	case "float":
		f, fits := avroFloat(v, 32)
		w.data, ok = binary.LittleEndian.AppendUint32(w.data, math.Float32bits(float32(f))), fits
	case "double":
		f, fits := avroFloat(v, 64)
		w.data, ok = binary.LittleEndian.AppendUint64(w.data, math.Float64bits(f)), fits
	case "string":
		w.text(text)
		ok = isText
	case "bytes", "fixed":
		raw, fits := avroBytes(v)
		if err := checkDecimal(t, raw); err != nil {
			return err
		}
		if t.kind == "bytes" {
			w.long(len(raw))
		}
		w.data, ok = append(w.data, raw...), fits && (t.kind == "bytes" || int64(len(raw)) == t.size)
	case "enum":
		i := slices.Index(t.symbols, text)
		w.long(i)
		ok = isText && i >= 0
	case "array":
		if isArray {
			return w.block(t, nil, items, depth+1)
		}
	case "map":
		if isObject {
			keys := slices.Sorted(maps.Keys(object))
			for _, key := range keys {
				items = append(items, object[key])
			}
			return w.block(t, keys, items, depth+1)
		}
	case "record":
		if isObject {
			return w.record(t, object, depth+1)
		}
	default:
		return w.union(t, v, depth)
	}
	if !ok {
		return fmt.Errorf("%s is not a value of the type %s", quoteJSON(v), t.name)
	}
	return nil
}

// block writes the items of an array, or those of a map with their keys.
func (w *avroWriter) block(t *avroType, keys []string, items []any, depth int) error {
	if len(items) > 0 {
		w.long(len(items))
	}
	for i, item := range items {
		if keys != nil {
			w.text(keys[i])
		}
		if err := w.value(t.children[0], item, depth); err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
	}
	w.long(0)
	return nil
}

func (w *avroWriter) record(t *avroType, object map[string]any, depth int) error {
	w.steps.spend(len(object))
	rest := maps.Clone(object)
	for _, f := range t.fields {
		v, present := object[f.name]
		if !present && !f.hasDefault {
			return fmt.Errorf("field %s is missing, and has no default", f.name)
		} else if !present {
			v = f.fallback
		}
		if err := w.value(f.schema, v, depth); err != nil {
			return fmt.Errorf("field %s: %w", f.name, err)
		}
		delete(rest, f.name)
	}
	if len(rest) > 0 {
		return fmt.Errorf("record %s has no field %.100q", t.name, slices.Sorted(maps.Keys(rest))[0])
	}
	return nil
}

// inexactKinds ranks the types that could lose digits of a number, or turn text into other bytes.
var inexactKinds = map[string]int{"double": 1, "bytes": 1, "fixed": 1, "float": 2}

// union writes v as the first branch that it fits, in the order of inexactKinds. Failing that, v may name its branch,
// as in Avro's JSON encoding.
func (w *avroWriter) union(t *avroType, v any, depth int) error {
	start, err := len(w.data), errors.New("the value fits no branch of its union")
	try := func(i int, v any) bool {
		w.data = w.data[:start]
		w.long(i)
		failure := w.value(t.children[i], v, depth)
		if failure != nil && t.children[i].kind != "null" {
			err = failure
		}
		return failure == nil
	}
	for rank := range 3 {
		for i, branch := range t.children {
			if inexactKinds[branch.kind] == rank && try(i, v) {
				return nil
			}
		}
	}
	if object, _ := v.(map[string]any); len(object) == 1 {
		for i, branch := range t.children {
			if inner, named := object[branch.name]; named && try(i, inner) {
				return nil
			}
		}
	}
	return err
}
