package schema

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

type avroSchema struct {
	root     *avroType
	identity json.RawMessage
}

func compileAvro(sources []source, v *verdicts) (_ format, err error) {
	var level2 level2Avro
	for _, src := range sources { // this ends before the second parser starts, so that their memory does not add up
		text := blankComments(src.text)
		if _, err := parseSchemaJSON(text); err != nil {
			return nil, err
		}
		level2.add(text)
		v.needsLevel3 = v.needsLevel3 || text != src.text || level2.failed
	}
	s, own := &avroSchema{}, sources[len(sources)-1].text
	s.root, err = parseAvro(sources, v)
	if err != nil {
		s.root = level2.root()
		if s.root == nil {
			return nil, err
		}
	}
	text := blankComments(own)
	if end := len(strings.TrimRight(text, " \t\r\n")); strings.TrimSpace(own[end:]) != "" {
		v.notAsImport = errFinalComment
	}
	if !level2.failed {
		text = level2.last.String() // with the references inlined
	}
	s.identity, err = avroIdentity(text)
	return s, err
}

// parseAvro returns the type of the last source, and sets the verdicts if it gets that far.
func parseAvro(sources []source, v *verdicts) (root *avroType, _ error) {
	p, parsed := newAvroParser(), map[string]*avroType{}
	for _, src := range sources {
		root = parsed[src.text]
		if root != nil { // one schema may be referenced under several names
			continue
		}
		tree, err := parseMeasuredJSON([]byte(blankComments(src.text)))
		if err == nil {
			root, err = p.parse(tree)
		}
		if src.name == "" {
			v.notAsNew, v.notAsImport = p.notAsNew, err
		}
		if err != nil {
			return nil, err
		}
		parsed[src.text] = root
	}
	return root, nil
}

// level2Avro parses schemas as releases at feature level 2 do. It decides whether those can use a schema, and it keeps
// the GUIDs and the meaning of the schemas that they stored.
type level2Avro struct {
	cache  avro.SchemaCache
	last   *avro.Schema
	failed bool
}

func (l *level2Avro) add(text string) {
	if l.failed {
		return
	}
	l.failed = true
	_ = catch(func() { // a panic is a failure too
		var err error
		l.last, err = l.cache.Parse(text, avro.WithLaxNames(avro.JavaNaming))
		l.failed = err != nil
	})
}

// root returns the type of a schema that only the library accepts, such as one with a size in quotes, or nil. It parses
// the schema as the library prints it, or else its parsing canonical form, which lacks defaults and aliases.
func (l *level2Avro) root() *avroType {
	if l.failed {
		return nil
	}
	texts := []string{string(l.last.Canonical())}
	if printed, err := l.last.Root().Schema(avro.WithLaxNames(avro.JavaNaming)); err == nil {
		texts = slices.Insert(texts, 0, printed.String())
	}
	for _, text := range texts {
		tree, _ := parseMeasuredJSON([]byte(text)) // nil is not a type
		p := newAvroParser()
		p.maxSize = math.MaxInt64
		if t, err := p.parse(tree); err == nil {
			return t
		}
	}
	return nil
}

// avroIdentity returns the canonical form of a schema.
func avroIdentity(text string) (json.RawMessage, error) {
	tree, tooDeep := parseJSON([]byte(text))
	if tooDeep != nil { // once the references are inlined
		return json.Marshal(text)
	}
	return json.Marshal(normalizeAvro(tree, ""))
}

// canonical keeps defaults, aliases and properties, unlike Avro's parsing canonical form.
func (s *avroSchema) canonical() any { return s.identity }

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

func (s *avroSchema) recordName(Payload) string { return s.root.name }
