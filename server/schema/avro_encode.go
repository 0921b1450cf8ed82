package schema

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
)

// encode is the inverse of decode. The Avro library cannot serve, because it does not parse all stored schemas.
func (s *avroSchema) encode(dst, text []byte) ([]byte, error) {
	v, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	if raw, ok := avroBytes(v); ok && s.root.kind == "bytes" { // Serializers write these without a length.
		return append(dst, raw...), nil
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
	case "bytes":
		raw, fits := avroBytes(v)
		w.text(string(raw))
		ok = fits
	case "fixed":
		raw, fits := avroBytes(v)
		w.data, ok = append(w.data, raw...), fits && int64(len(raw)) == t.size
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
	known := 0
	for _, f := range t.fields {
		v, present := object[f.name]
		switch {
		case present:
			known++
		case f.hasDefault:
			v = f.fallback
		default:
			return fmt.Errorf("field %s is missing, and has no default", f.name)
		}
		if err := w.value(f.schema, v, depth); err != nil {
			return fmt.Errorf("field %s: %w", f.name, err)
		}
	}
	if known == len(object) {
		return nil
	}
	unknown := maps.Clone(object)
	for _, f := range t.fields {
		delete(unknown, f.name)
	}
	return fmt.Errorf("record %s has no field %.100q", t.name, slices.Min(slices.Collect(maps.Keys(unknown))))
}

// union writes v as the first branch that it fits. Failing that, v may name its branch, as in Avro's JSON encoding.
func (w *avroWriter) union(t *avroType, v any, depth int) error {
	start, err := len(w.data), error(nil)
	try := func(i int, v any) bool {
		w.data = w.data[:start]
		w.long(i)
		failure := w.value(t.children[i], v, depth)
		if failure != nil && t.children[i].kind != "null" {
			err = failure
		}
		return failure == nil
	}
	hasDouble := slices.ContainsFunc(t.children, func(b *avroType) bool { return b.kind == "double" })
	for i, branch := range t.children {
		if (branch.kind != "float" || !hasDouble) && try(i, v) { // A float could lose digits.
			return nil
		}
	}
	if object, _ := v.(map[string]any); len(object) == 1 {
		for i, branch := range t.children {
			if inner, named := object[branch.name]; named && try(i, inner) {
				return nil
			}
		}
	}
	if err == nil {
		err = fmt.Errorf("%s is not null", quoteJSON(v))
	}
	return err
}
