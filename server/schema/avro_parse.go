package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

// avroType is a parsed Avro schema. All uses of a named type share one avroType.
type avroType struct {
	kind       string      // a primitive, record, enum, fixed, array, map or union; "" for a name until it is linked
	name       string      // the full name of a named type, and otherwise the kind
	aliases    []string    // as written
	size       int64       // bytes of a fixed
	children   []*avroType // the branches of a union, or the type of the items or values
	fields     []avroField
	symbols    []string
	hasDefault bool // of an enum
	precision  int  // of a valid decimal, and otherwise 0
	scale      int
}

type avroField struct {
	name       string
	aliases    []string
	schema     *avroType
	hasDefault bool
	fallback   any // the default, as parsed JSON
}

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

// maxFixedSize is the size of the largest array in Java.
const maxFixedSize = math.MaxInt32 - 8

// avroParser accepts what Apache Avro 1.12 for Java accepts with its validation off, and notes what that validation
// refuses. Its methods panic with an error, which parse returns.
type avroParser struct {
	named    map[string]*avroType
	open     map[string]bool              // the records whose fields are being parsed
	linked   map[*avroType]bool           // false while a record's fields are being linked
	objects  map[*avroType]map[string]any // the JSON of each type that was written as an object
	steps    steps
	maxSize  int64 // of a fixed
	notAsNew error // the first reason to refuse the last source as a new schema
}

func newAvroParser() *avroParser {
	return &avroParser{
		named: map[string]*avroType{}, open: map[string]bool{}, linked: map[*avroType]bool{},
		objects: map[*avroType]map[string]any{}, steps: 4 * maxSteps, maxSize: maxFixedSize,
	}
}

// parse returns the type of a schema, which may use the named types of earlier calls.
func (p *avroParser) parse(tree any) (t *avroType, err error) {
	defer recoverError(&err)
	p.notAsNew = nil
	return p.link(p.schema(tree, "")), nil
}

func (p *avroParser) fail(format string, args ...any) { panic(fmt.Errorf(format, args...)) }

func (p *avroParser) refuseAsNew(format string, args ...any) {
	if p.notAsNew == nil {
		p.notAsNew = fmt.Errorf(format, args...)
	}
}

func (p *avroParser) schema(tree any, namespace string) *avroType {
	switch tree := tree.(type) {
	case string:
		return p.find(tree, namespace)
	case []any:
		t := &avroType{kind: "union", name: "union"}
		for _, branch := range tree {
			t.children = append(t.children, p.schema(branch, namespace))
		}
		return t
	case map[string]any:
		return p.object(tree, namespace)
	}
	p.fail("%s is not a type: write a name in quotes, an object, or an array for a union", quoteJSON(tree))
	return nil
}

// find returns a placeholder for a type whose definition has not ended.
func (p *avroParser) find(name, namespace string) *avroType {
	if slices.Contains(avroPrimitives, name) {
		return &avroType{kind: name, name: name}
	}
	full := name
	if namespace != "" && !strings.Contains(name, ".") {
		full = namespace + "." + name
	}
	if p.open[full] {
		return &avroType{name: full}
	}
	return cmp.Or(p.named[full], p.named[name], &avroType{name: full})
}

func (p *avroParser) object(o map[string]any, namespace string) *avroType {
	kind, ok := o["type"].(string)
	if !ok {
		p.fail(`%s needs a "type" that is a string`, quoteJSON(o))
	}
	t := &avroType{kind: kind, name: kind}
	switch {
	case kind == "array", kind == "map":
		key := map[string]string{"array": "items", "map": "values"}[kind]
		element, ok := o[key]
		if !ok {
			p.fail("%s needs %q", quoteJSON(o), key)
		}
		t.children = []*avroType{p.schema(element, namespace)}
	case isAvroNamed(kind):
		p.definition(t, o, namespace)
	case !slices.Contains(avroPrimitives, kind): // Avro 1.11 accepts this form
		p.refuseAsNew(`{"type":%.100q} is not a type: refer to a named type by its name alone`, kind)
		return p.find(kind, namespace)
	}
	p.objects[t] = o
	t.precision, t.scale = avroDecimal(t, o)
	if isAvroNamed(kind) {
		return p.declare(t)
	}
	return t
}

// definition parses a record, enum or fixed.
func (p *avroParser) definition(t *avroType, o map[string]any, namespace string) {
	name, ok := o["name"].(string)
	if !ok {
		p.fail(`%s needs a "name" that is a string`, quoteJSON(o))
	}
	if own, ok := o["namespace"].(string); ok {
		namespace = own
	}
	t.name, namespace = avroName(name, namespace)
	if slices.Contains(avroPrimitives, t.name) || t.name != "" && strings.Trim(t.name, ".") == "" {
		p.fail("a type cannot have the name %.100q: choose another", t.name)
	}
	for part := range strings.SplitSeq(t.name, ".") {
		p.checkName(part, "type", t.name)
	}
	t.aliases = p.aliases(o, t.name)
	for _, alias := range t.aliases {
		p.checkName(unqualified(alias), "alias", alias)
	}
	switch t.kind {
	case "enum":
		p.enum(t, o)
	case "fixed":
		t.size, ok = jsonInteger(o["size"], 64)
		if !ok || t.size < 0 || t.size > p.maxSize {
			p.fail(`fixed %.100q needs a "size" that is an integer from 0 to %d`, t.name, p.maxSize)
		}
	default:
		t.kind = "record"
		p.record(t, o, namespace)
	}
}

func (p *avroParser) checkName(part, what, whole string) {
	if err := avro.JavaNaming(part); err != nil {
		p.refuseAsNew("%s %.100q has an invalid name (%v): start each part with a letter or _, and continue with "+
			"letters, digits or _", what, whole, err)
	}
}

func (p *avroParser) aliases(o map[string]any, owner string) (aliases []string) {
	value, present := o["aliases"]
	list, ok := value.([]any)
	for _, item := range list {
		alias, isText := item.(string)
		ok = ok && isText
		aliases = append(aliases, alias)
	}
	if present && !ok {
		p.fail(`the "aliases" of %.100q must be an array of strings`, owner)
	}
	return aliases
}

func (p *avroParser) enum(t *avroType, o map[string]any) {
	symbols, ok := o["symbols"].([]any)
	if !ok {
		p.fail(`enum %.100q needs an array of "symbols"`, t.name)
	}
	seen := map[any]bool{}
	for _, item := range symbols {
		symbol, isText := item.(string)
		if !isText {
			item = nil // Java reads any other value as a null symbol
		}
		p.checkName(symbol, "symbol", symbol)
		if seen[item] {
			p.fail("enum %.100q has the symbol %.100q twice: remove one", t.name, symbol)
		}
		seen[item] = true
		t.symbols = append(t.symbols, symbol)
	}
	_, t.hasDefault = o["default"].(string)
	if t.hasDefault && !seen[o["default"]] {
		p.fail("the default %.100q of enum %.100q must be one of its symbols", o["default"], t.name)
	}
}

func (p *avroParser) record(t *avroType, o map[string]any, namespace string) {
	fields, ok := o["fields"].([]any)
	if !ok {
		p.fail(`record %.100q needs an array of "fields"`, t.name)
	}
	p.open[t.name] = true
	defer delete(p.open, t.name)
	seen := map[string]bool{}
	for _, item := range fields {
		field, _ := item.(map[string]any)
		name, hasName := field["name"].(string)
		if _, hasType := field["type"]; !hasName || !hasType {
			p.fail(`field %s of record %.100q needs a "name" and a "type"`, quoteJSON(item), t.name)
		}
		if seen[name] {
			p.fail("record %.100q has the field %.100q twice: rename one", t.name, name)
		}
		seen[name] = true
		t.fields = append(t.fields, p.field(name, field, namespace))
	}
}

// javaDouble matches the strings that Double.parseDouble accepts.
var javaDouble = regexp.MustCompile(`^[\x00- ]*[+-]?(NaN|Infinity|((\d+\.?\d*|\.\d+)([eE][+-]?\d+)?|` +
	`0[xX]([[:xdigit:]]+\.?[[:xdigit:]]*|\.[[:xdigit:]]+)[pP][+-]?\d+)[fFdD]?)[\x00- ]*$`)

func (p *avroParser) field(name string, o map[string]any, namespace string) avroField {
	p.checkName(name, "field", name)
	f := avroField{name: name, aliases: p.aliases(o, name), schema: p.schema(o["type"], namespace)}
	if !slices.Contains([]string{"ASCENDING", "DESCENDING", "IGNORE"}, avroOrder(o)) {
		p.fail(`the "order" of field %.100q must be ascending, descending or ignore`, name)
	}
	f.fallback, f.hasDefault = o["default"]
	if text, ok := o["default"].(string); ok && f.isFloat() && !javaDouble.MatchString(text) {
		p.fail("the default %.100q of field %.100q must be a number, NaN or Infinity", text, name)
	}
	p.checkDefault(f, o)
	return f
}

func (f avroField) isFloat() bool { return f.schema.kind == "float" || f.schema.kind == "double" }

func avroOrder(field map[string]any) string {
	order, present := field["order"]
	if !present {
		return "ASCENDING"
	}
	text, _ := order.(string)
	return strings.ToUpper(text)
}

// fieldObject returns the JSON of a record's field.
func (p *avroParser) fieldObject(t *avroType, i int) map[string]any {
	return p.objects[t]["fields"].([]any)[i].(map[string]any)
}

// defaultOf returns the default in a field's JSON. A string stands for a number if the field is a float or a double.
func (f avroField) defaultOf(o map[string]any) any {
	if _, isText := o["default"].(string); isText && f.isFloat() {
		return json.Number("0.0")
	}
	return o["default"]
}

func (p *avroParser) checkDefault(f avroField, o map[string]any) {
	if f.hasDefault && p.notAsNew == nil && !p.isDefault(f.schema, f.defaultOf(o), 0) {
		p.refuseAsNew("the default %s of field %.100q is not a value of its type, %.100s: correct or remove it",
			quoteJSON(o["default"]), f.name, f.schema.name)
	}
}

// isDefault reports whether v is a valid default for t. Like Java, it checks only the JSON type of a string, and
// accepts no value of a record inside that record's own definition.
func (p *avroParser) isDefault(t *avroType, v any, depth int) (ok bool) {
	p.steps.spend(1)
	if depth > 2*MaxDepth {
		return false
	}
	mismatch := func(item any) bool { return !p.isDefault(t.children[0], item, depth+1) }
	object, isObject := v.(map[string]any)
	switch t.kind {
	case "null":
		ok = v == nil
	case "boolean":
		_, ok = v.(bool)
	case "int":
		_, ok = jsonInteger(v, 32)
	case "long":
		_, ok = jsonInteger(v, 64)
	case "float", "double":
		_, ok = v.(json.Number)
	case "array":
		items, isArray := v.([]any)
		ok = isArray && !slices.ContainsFunc(items, mismatch)
	case "map":
		p.steps.spend(len(object))
		ok = isObject && !slices.ContainsFunc(slices.Collect(maps.Values(object)), mismatch)
	case "union":
		ok = slices.ContainsFunc(t.children, func(b *avroType) bool { return p.isDefault(b, v, depth+1) })
	case "record":
		ok = isObject && p.isRecordDefault(t, object, depth)
	case "":
		ok = isObject
	default:
		_, ok = v.(string)
	}
	return ok
}

func (p *avroParser) isRecordDefault(t *avroType, object map[string]any, depth int) bool {
	if done, begun := p.linked[t]; begun && !done {
		return false
	}
	for i, f := range t.fields {
		v, present := object[f.name]
		if !present {
			v = f.defaultOf(p.fieldObject(t, i))
		}
		if !present && !f.hasDefault || !p.isDefault(f.schema, v, depth+1) {
			return false
		}
	}
	return true
}

// declare returns the first definition of t's name. Java allows another one that is equal.
func (p *avroParser) declare(t *avroType) *avroType {
	first := cmp.Or(p.named[t.name], t)
	if !p.equal(first, t) {
		p.fail("type %.100q has two different definitions: define it once, and then refer to it by name", t.name)
	}
	p.named[t.name] = first
	return first
}

// The attributes that are not custom properties.
var (
	avroTypeKeys  = strings.Fields("aliases doc fields items name namespace size symbols type values")
	avroEnumKeys  = append([]string{"default"}, avroTypeKeys...)
	avroFieldKeys = strings.Fields("aliases doc name order type") // equal compares a default like a property
)

// equal ignores documentation and aliases. It needs no check for cycles, because declare has merged equal inner types.
func (p *avroParser) equal(a, b *avroType) bool {
	p.steps.spend(1)
	standard := avroTypeKeys
	if a.kind == "enum" {
		standard = avroEnumKeys
	}
	switch {
	case a == b:
		return true
	case a.kind != b.kind, a.kind == "", a.name != b.name, a.size != b.size, len(a.fields) != len(b.fields),
		!slices.Equal(a.symbols, b.symbols), !sameProperties(p.objects[a], p.objects[b], standard):
		return false
	}
	for i, f := range a.fields {
		x, y := p.fieldObject(a, i), p.fieldObject(b, i)
		if f.name != b.fields[i].name || avroOrder(x) != avroOrder(y) || !sameProperties(x, y, avroFieldKeys) ||
			!p.equal(f.schema, b.fields[i].schema) {
			return false
		}
	}
	return slices.EqualFunc(a.children, b.children, p.equal)
}

func sameProperties(a, b map[string]any, standard []string) bool {
	a, b = maps.Clone(a), maps.Clone(b)
	for _, key := range standard {
		delete(a, key)
		delete(b, key)
	}
	return len(a)+len(b) == 0 || reflect.DeepEqual(a, b)
}

// link replaces the placeholders in t, and makes the checks that depend on what they stand for.
func (p *avroParser) link(t *avroType) *avroType {
	if t.kind == "" {
		if p.named[t.name] == nil {
			p.fail("type %.100q is not defined: define it, or add a reference to its subject", t.name)
		}
		t = p.named[t.name]
	}
	if _, begun := p.linked[t]; begun {
		return t
	}
	if t.kind == "record" {
		p.linked[t] = false
		for i := range t.fields {
			t.fields[i].schema = p.link(t.fields[i].schema)
		}
		for i, f := range t.fields {
			p.checkDefault(f, p.fieldObject(t, i))
		}
		p.linked[t] = true
	}
	for i := range t.children {
		t.children[i] = p.link(t.children[i])
	}
	if t.kind == "union" {
		p.checkBranches(t)
	}
	return t
}

func (p *avroParser) checkBranches(union *avroType) {
	seen := map[string]bool{}
	for _, b := range union.children {
		if b.kind == "union" {
			p.fail("a union contains another union: merge their branches")
		}
		if seen[b.name] {
			p.fail("a union has two branches of type %.100q: remove one", b.name)
		}
		seen[b.name] = true
	}
}

// avroDecimal returns zeros unless t is a valid decimal. The specification says to ignore an invalid logical type.
func avroDecimal(t *avroType, o map[string]any) (precision, scale int) {
	if o["logicalType"] != "decimal" || t.kind != "bytes" && t.kind != "fixed" {
		return 0, 0
	}
	p, _ := jsonInteger(o["precision"], 32)
	s, validScale := jsonInteger(o["scale"], 32)
	if !validScale && o["scale"] != nil || s < 0 || s > p ||
		t.kind == "fixed" && float64(p) > math.Log10(2)*float64(8*t.size-1) {
		return 0, 0
	}
	return int(p), int(s)
}

// jsonInteger returns v if it is written as an integer that fits in the given bits, and otherwise 0 and false.
func jsonInteger(v any, bits int) (int64, bool) {
	text, _ := v.(json.Number)
	n, err := strconv.ParseInt(string(text), 10, bits)
	if err != nil {
		return 0, false
	}
	return n, true
}

// quoteJSON returns the start of a parsed value, for an error.
func quoteJSON(v any) string {
	text, _ := json.Marshal(v) // it came from JSON
	return fmt.Sprintf("%.100s", text)
}

func isAvroNamed(kind string) bool {
	return kind == "record" || kind == "error" || kind == "enum" || kind == "fixed"
}

// avroName returns the full form of a name that appears in a namespace, and the name's own namespace.
func avroName(name, namespace string) (full, own string) {
	if i := strings.LastIndexByte(name, '.'); i >= 0 {
		namespace, name = name[:i], name[i+1:]
	}
	if namespace == "" {
		return name, ""
	}
	return namespace + "." + name, namespace
}

func unqualified(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// errFinalComment reports what Java calls dangling content.
var errFinalComment = errors.New("invalid JSON: a comment follows the end of the schema: move it to the start")

// blankComments replaces the // and /* */ comments in JSON text with spaces. It leaves an unterminated one.
func blankComments(text string) string {
	var blanked []byte
	for i := 0; i < len(text); i++ {
		length := 0
		switch rest := text[i:]; {
		case rest[0] == '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case strings.HasPrefix(rest, "//"):
			length = strings.IndexAny(rest, "\r\n")
			if length < 0 {
				length = len(rest)
			}
		case strings.HasPrefix(rest, "/*"):
			comment, _, ends := strings.Cut(rest[2:], "*/")
			if !ends {
				return text
			}
			length = len(comment) + 4
		}
		if length > 0 {
			if blanked == nil {
				blanked = []byte(text)
			}
			copy(blanked[i:], strings.Repeat(" ", length))
			i += length - 1
		}
	}
	return cmp.Or(string(blanked), text)
}
