package schema

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"
)

func (s *avroSchema) validate(_ context.Context, _ *Workspace, p Payload) error {
	r := avroScanner{data: p.Data, steps: steps(10_000 + 16*len(p.Data))}
	return r.payload(s.root)
}

// decode returns Avro's JSON encoding, except that the value of a union does not name its branch.
func (s *avroSchema) decode(p Payload, memory *allowance) ([]byte, error) {
	memory.charge(int64(len(p.Data)))
	r := avroScanner{data: p.Data, steps: maxDecodedValues, memory: memory}
	err := r.payload(s.root)
	return r.json, err
}

// avroScanner checks Avro's binary encoding, and can write it as JSON. It builds no values, because a few bytes can
// stand for billions of them. After the first error, all reads return zero.
type avroScanner struct {
	data   []byte
	steps  steps
	memory *allowance // charged for json; nil during validation, which writes none
	json   []byte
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

func (r *avroScanner) payload(t *avroType) error {
	if t.kind == "bytes" { // serializers write these without a length
		writeString(r, r.data, true)
		return nil
	}
	r.value(t, 0)
	if r.err == nil && len(r.data) > 0 {
		return fmt.Errorf("%d bytes follow the value", len(r.data))
	}
	return r.err
}

func (r *avroScanner) write(text string) {
	if r.memory != nil {
		r.memory.chargeText(len(text))
		r.json = append(r.json, text...)
	}
}

// writeString writes UTF-8 text as a JSON string. If it is binary instead, each byte becomes one code point.
func writeString[T string | []byte](r *avroScanner, text T, isBinary bool) {
	const digits = "0123456789abcdef"
	if r.memory == nil {
		return
	}
	chargeString(r.memory, text)
	r.write(`"`)
	for i := range len(text) {
		switch c := text[i]; {
		case c == '"', c == '\\':
			r.json = append(r.json, '\\', c)
		case c >= '\b' && c <= '\r' && c != '\v':
			r.json = append(r.json, '\\', "btn fr"[c-'\b'])
		case c < ' ', c > '~' && isBinary:
			r.json = append(r.json, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
		default:
			r.json = append(r.json, c)
		}
	}
	r.write(`"`)
}

func (r *avroScanner) text() {
	text := r.bytes()
	if !utf8.Valid(text) {
		r.fail("string is not UTF-8")
	}
	writeString(r, text, false)
}

func (r *avroScanner) integer(what string, low, high int64) {
	if v := r.long(what, low, high); r.memory != nil {
		r.write(strconv.FormatInt(v, 10))
	}
}

func (r *avroScanner) float(size int) {
	b := r.take(int64(size))
	if b == nil || r.memory == nil {
		return
	}
	v := float64(math.Float32frombits(binary.LittleEndian.Uint32(b)))
	if size == 8 {
		v = math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	switch {
	case math.IsNaN(v):
		r.write(`"NaN"`)
	case math.IsInf(v, 1):
		r.write(`"Infinity"`)
	case math.IsInf(v, -1):
		r.write(`"-Infinity"`)
	default:
		r.write(strconv.FormatFloat(v, 'g', -1, 8*size))
	}
}

func (r *avroScanner) value(t *avroType, depth int) {
	r.steps.spend(1)
	if depth > MaxDepth {
		panic(errTooDeep)
	}
	switch t.kind {
	case "null":
		r.write("null")
	case "boolean":
		b := r.take(1)
		if b != nil && b[0] > 1 {
			r.fail("boolean is %d", b[0])
		}
		r.write(strconv.FormatBool(b != nil && b[0] == 1))
	case "int":
		r.integer("int", math.MinInt32, math.MaxInt32)
	case "long":
		r.integer("long", math.MinInt64, math.MaxInt64)
	case "float":
		r.float(4)
	case "double":
		r.float(8)
	case "fixed":
		writeString(r, r.take(t.size), true)
	case "bytes":
		writeString(r, r.bytes(), true)
	case "string":
		r.text()
	case "enum":
		if i := r.long("enum index", 0, int64(len(t.symbols)-1)); r.err == nil {
			writeString(r, t.symbols[i], false)
		}
	case "array":
		r.write("[")
		r.blocks(t, depth+1)
		r.write("]")
	case "map":
		r.write("{")
		r.blocks(t, depth+1)
		r.write("}")
	case "record":
		r.write("{")
		r.fields(t, depth+1)
		r.write("}")
	default:
		if i := r.long("union index", 0, int64(len(t.children)-1)); r.err == nil {
			r.value(t.children[i], depth)
		}
	}
}

func (r *avroScanner) fields(t *avroType, depth int) {
	for i := 0; i < len(t.fields) && r.err == nil; i++ {
		if i > 0 {
			r.write(",")
		}
		writeString(r, t.fields[i].name, false)
		r.write(":")
		r.value(t.fields[i].schema, depth)
		if r.err != nil {
			r.err = fmt.Errorf("field %.100s: %w", t.fields[i].name, r.err)
		}
	}
}

func (r *avroScanner) blocks(t *avroType, depth int) {
	separator := ""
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
			r.write(separator)
			separator = ","
			if t.kind == "map" {
				r.text()
				r.write(":")
			}
			r.value(t.children[0], depth)
		}
		if size >= 0 && size != int64(before-len(r.data)) {
			r.fail("block size %d does not match its items", size)
		}
	}
}
