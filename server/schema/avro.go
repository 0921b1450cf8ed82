package schema

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/avro"
)

type avroSchema struct {
	parsed *avro.Schema
	root   *avroType
}

// avroType is what validation needs of a type. Validating with the library's decoder would build every value, and a
// few bytes can stand for billions of them.
type avroType struct {
	kind     string
	name     string
	size     int64       // bytes of a fixed, or symbols of an enum
	children []*avroType // fields, branches, or the element type
	fields   []string    // names of the fields, or the symbols of an enum
	digits   int         // that a decimal can have beyond those in its bytes
}

// maxDecimalScale is the largest scale that the library accepts in the payload of a big-decimal.
const maxDecimalScale = 1 << 16

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

func compileAvro(sources []source) (_ format, err error) {
	var cache avro.SchemaCache
	s := &avroSchema{}
	for _, src := range sources {
		if _, err := parseSchemaJSON(src.text); err != nil {
			return nil, err
		}
		s.parsed, err = cache.Parse(src.text, avro.WithLaxNames(avro.JavaNaming))
		if err != nil {
			return nil, err
		}
	}
	root, named := s.parsed.Root(), avroNames{}
	named.declare(root)
	s.root = named.link(root, "")
	return s, nil
}

func avroChildren(n *avro.SchemaNode) (children []*avro.SchemaNode) {
	switch { // without an element type, the name refers to a type called "array" or "map"
	case n.Type == "array" && n.Items != nil:
		return []*avro.SchemaNode{n.Items}
	case n.Type == "map" && n.Values != nil:
		return []*avro.SchemaNode{n.Values}
	case n.Type == "record", n.Type == "error":
		for i := range n.Fields {
			children = append(children, &n.Fields[i].Type)
		}
	}
	for i := range n.Branches {
		children = append(children, &n.Branches[i])
	}
	return children
}

func isAvroNamed(kind string) bool {
	return kind == "record" || kind == "error" || kind == "enum" || kind == "fixed"
}

// avroName returns the full form of a name that appears in a namespace, and the name's own namespace.
func avroName(name, namespace string) (full, own string) {
	if !strings.Contains(name, ".") {
		name = namespace + "." + name
	}
	return strings.TrimPrefix(name, "."), name[:strings.LastIndexByte(name, '.')]
}

// avroNames holds the named types by full name.
type avroNames map[string]*avroType

func (named avroNames) declare(n *avro.SchemaNode) {
	if isAvroNamed(n.Type) && n.Name != "" {
		name, _ := avroName(n.Name, n.Namespace)
		named[name] = &avroType{kind: n.Type, name: name, size: int64(n.Size)}
		if n.Type == "enum" {
			named[name].size = int64(len(n.Symbols))
			named[name].fields = n.Symbols
		}
	}
	for _, child := range avroChildren(n) {
		named.declare(child)
	}
}

func (named avroNames) link(n *avro.SchemaNode, namespace string) *avroType {
	t, children := &avroType{kind: n.Type, name: n.Type}, avroChildren(n)
	if isAvroNamed(n.Type) && n.Name != "" {
		t.name, namespace = avroName(n.Name, n.Namespace)
		t = named[t.name]
	} else if len(children) == 0 && !slices.Contains(avroPrimitives, n.Type) {
		name, _ := avroName(n.Type, namespace)
		return cmp.Or(named[name], named[n.Type], t)
	}
	switch n.LogicalType {
	case "decimal":
		t.digits = max(n.Scale, 0)
	case "big-decimal":
		t.digits = maxDecimalScale
	}
	for _, f := range n.Fields {
		t.fields = append(t.fields, f.Name)
	}
	for _, child := range children {
		t.children = append(t.children, named.link(child, namespace))
	}
	return t
}

// canonical keeps defaults, aliases and properties, unlike Avro's parsing canonical form.
func (s *avroSchema) canonical() any {
	tree, err := parseJSON([]byte(s.parsed.String()))
	if err != nil { // too deep once the references are inlined
		return s.parsed.String()
	}
	return normalizeAvro(tree, "")
}

// normalizeAvro spells names in full and types in their shortest form, because clients reprint schemas in either.
func normalizeAvro(tree any, namespace string) any {
	switch t := tree.(type) {
	case string:
		if !slices.Contains(avroPrimitives, t) {
			tree, _ = avroName(t, namespace)
		}
	case []any:
		for i := range t {
			t[i] = normalizeAvro(t[i], namespace)
		}
	case map[string]any:
		switch kind, _ := t["type"].(string); {
		case len(t) == 1:
			return normalizeAvro(t["type"], namespace)
		case kind == "array":
			t["items"] = normalizeAvro(t["items"], namespace)
		case kind == "map":
			t["values"] = normalizeAvro(t["values"], namespace)
		case isAvroNamed(kind):
			if own, ok := t["namespace"].(string); ok {
				namespace = own
			}
			delete(t, "namespace")
			t["name"], namespace = avroName(fmt.Sprint(t["name"]), namespace)
			fields, _ := t["fields"].([]any)
			for _, f := range fields {
				if f, ok := f.(map[string]any); ok {
					f["type"] = normalizeAvro(f["type"], namespace)
				}
			}
		}
	}
	return tree
}

// avroRules maps the library's explanations to the names in Apache Avro's SchemaIncompatibilityType.
var avroRules = [][2]string{
	{"writer enum symbol", "MISSING_ENUM_SYMBOLS"},
	{"reader field has no default", "READER_FIELD_MISSING_DEFAULT_VALUE"},
	{"both resolve to", "AMBIGUOUS_ALIAS"},
	{"names do not match", "NAME_MISMATCH"},
	{"fixed sizes", "FIXED_SIZE_MISMATCH"},
	{"union branch", "MISSING_UNION_BRANCH"},
	{"decimal precision", "DECIMAL_MISMATCH"},
	{"", "TYPE_MISMATCH"},
}

// avoidImplicitDefaults reorders unions. The library gives a field a default if its union starts with null, but the
// specification and other implementations do not.
func avoidImplicitDefaults(n *avro.SchemaNode) {
	for i := range n.Fields {
		f := &n.Fields[i]
		if b := f.Type.Branches; !f.HasDefault && len(b) > 0 && b[0].Type == "null" {
			f.Type.Branches = slices.Concat(b[1:], b[:1])
			if len(b) == 1 {
				f.Type = b[0]
			}
		}
	}
	for _, child := range avroChildren(n) {
		avoidImplicitDefaults(child)
	}
}

func (s *avroSchema) reads(writer format) error {
	root := s.parsed.Root()
	avoidImplicitDefaults(root)
	reader, err := root.Schema(avro.WithLaxNames(avro.JavaNaming))
	if err != nil {
		return err
	}
	err = avro.CheckCompatibility(writer.(*avroSchema).parsed, reader)
	e, ok := errors.AsType[*avro.CompatibilityError](err)
	if !ok {
		return err
	}
	i := slices.IndexFunc(avroRules, func(r [2]string) bool { return strings.Contains(e.Detail, r[0]) })
	return incompatible(e.Path, avroRules[i][1], "%s (reader: %s, writer: %s)", e.Detail, e.ReaderType,
		cmp.Or(e.WriterType, "absent"))
}

func (s *avroSchema) recordName(Payload) string { return s.root.name }

func (s *avroSchema) validate(_ context.Context, _ *Workspace, p Payload) error {
	return s.scan(p.Data, 10_000+16*len(p.Data), nil)
}

func (s *avroSchema) scan(data []byte, maxValues int, memory *allowance) error {
	if s.root.kind == "bytes" { // serializers write these without a length
		chargeString(memory, data)
		return nil
	}
	r := avroScanner{data: data, steps: steps(maxValues), memory: memory}
	r.value(s.root, 0)
	if r.err == nil && len(r.data) > 0 {
		return fmt.Errorf("%d bytes follow the value", len(r.data))
	}
	return r.err
}

func (s *avroSchema) decode(p Payload, memory *allowance) ([]byte, error) {
	memory.charge(int64(len(p.Data)))
	if err := s.scan(p.Data, maxDecodedValues, memory); err != nil {
		return nil, err
	}
	if s.root.kind == "bytes" {
		return s.parsed.EncodeJSON(p.Data)
	}
	var v any
	if _, err := s.parsed.Decode(p.Data, &v, avro.TaggedUnions()); err != nil {
		return nil, err
	}
	return s.parsed.EncodeJSON(v)
}

// avroScanner checks Avro's binary encoding. After the first error, all reads return zero.
type avroScanner struct {
	data   []byte
	steps  steps
	memory *allowance // charged for decoding the values; nil during validation
	err    error
}

func (r *avroScanner) fail(format string, args ...any) {
	r.data = nil
	if r.err == nil {
		r.err = fmt.Errorf(format, args...)
	}
}

func (r *avroScanner) long(what string, low, high int64) int64 {
	switch v, n := binary.Varint(r.data); {
	case n <= 0:
		r.fail("%s is truncated or malformed", what)
	case v < low || v > high:
		r.fail("%s %d is not between %d and %d", what, v, low, high)
	default:
		r.data = r.data[n:]
		return v
	}
	return 0
}

func (r *avroScanner) take(n int64) (b []byte) {
	if n > int64(len(r.data)) {
		r.fail("%d bytes are needed, but %d remain", n, len(r.data))
		return nil
	}
	b, r.data = r.data[:n], r.data[n:]
	return b
}

func (r *avroScanner) bytes() []byte { return r.take(r.long("length", 0, math.MaxInt32)) }

func (r *avroScanner) text() {
	text := r.bytes()
	chargeString(r.memory, text)
	if !utf8.Valid(text) {
		r.fail("string is not UTF-8")
	}
}

func (r *avroScanner) value(t *avroType, depth int) {
	r.steps.spend(1)
	if depth > MaxDepth {
		panic(errTooDeep)
	}
	r.memory.charge(valueBytes)
	r.memory.chargeText(t.digits)
	switch t.kind {
	case "null":
	case "boolean":
		if b := r.take(1); b != nil && b[0] > 1 {
			r.fail("boolean is %d", b[0])
		}
	case "int":
		r.long("int", math.MinInt32, math.MaxInt32)
	case "long":
		r.long("long", math.MinInt64, math.MaxInt64)
	case "float":
		r.take(4)
	case "double":
		r.take(8)
	case "fixed":
		chargeString(r.memory, r.take(t.size))
	case "bytes":
		chargeString(r.memory, r.bytes())
	case "string":
		r.text()
	case "enum":
		if i := r.long("enum index", 0, t.size-1); r.err == nil {
			chargeString(r.memory, t.fields[i])
		}
	case "array":
		r.blocks(t, depth+1)
	case "map":
		r.memory.charge(objectBytes)
		r.blocks(t, depth+1)
	case "record", "error":
		r.memory.charge(objectBytes)
		for i := 0; i < len(t.children) && r.err == nil; i++ {
			chargeString(r.memory, t.fields[i])
			r.value(t.children[i], depth+1)
			if r.err != nil {
				r.err = fmt.Errorf("field %.100s: %w", t.fields[i], r.err)
			}
		}
	default:
		if i := r.long("union index", 0, int64(len(t.children)-1)); r.err == nil {
			if t.children[i].kind != "null" { // other branches are decoded as a map from their name
				r.memory.charge(objectBytes)
				chargeString(r.memory, t.children[i].name)
			}
			r.value(t.children[i], depth)
		}
	}
}

func (r *avroScanner) blocks(t *avroType, depth int) {
	for {
		count, size := r.long("item count", -math.MaxInt32, math.MaxInt32), int64(-1)
		if count == 0 {
			return
		}
		if count < 0 {
			count, size = -count, r.long("block size", 0, math.MaxInt32)
		}
		before := len(r.data)
		for ; count > 0 && r.err == nil; count-- {
			if t.kind == "map" {
				r.text()
			}
			r.value(t.children[0], depth)
		}
		if size >= 0 && size != int64(before-len(r.data)) {
			r.fail("block size %d does not match its items", size)
		}
	}
}
