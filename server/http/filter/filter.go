// Package filter selects records by their fields, for the console's message browser
// (docs/internals/design/interfaces.md#http).
//
//	value.customer.country == "DE" && (value.items[*].cents > 5000 || headers.source contains "shop")
//
// The grammar is:
//
//	filter     = all { "||" all }
//	all        = term { "&&" term }
//	term       = "!" term | "(" filter ")" | field operator literal
//	field      = ( "key" | "value" | "headers" ) { "." name | "[" ( string | index | "*" ) "]" }
//	operator   = "==" | "!=" | "<" | "<=" | ">" | ">=" | "contains"
//	literal    = string | number | hex | "true" | "false" | "null"
//
// The words and, or and not stand for the symbols. The literal decides whether a field is compared as text or as a
// number. A missing field equals null, and != is the negation of ==. A field with several values, through [*] or a
// repeated header, satisfies a comparison if one of them does.
//
// A comparison reads its key or value at most once and builds no tree, so the time is linear in a record's size.
package filter

import (
	"bytes"
	"encoding/json"
	"iter"
	"math/big"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
)

// Record is what a filter reads. Key and Value are nil if they are null, and have fields if they are JSON.
type Record struct {
	Key, Value []byte
	Headers    iter.Seq2[[]byte, []byte]
}

// Filter is a parsed filter. It is not safe for concurrent use.
type Filter struct {
	matches predicate
	decoder jsontext.Decoder
}

// Match reports whether r satisfies the filter. opaque reports that the filter has looked for a field in a key or
// value that is neither JSON nor null.
func (f *Filter) Match(r Record) (matched, opaque bool) {
	e := evaluation{record: r, decoder: &f.decoder}
	matched = f.matches(&e)
	return matched, e.opaque
}

// evaluation is the state of one call of Match.
type evaluation struct {
	record  Record
	decoder *jsontext.Decoder
	opaque  bool
}

type predicate func(*evaluation) bool

// A test decides about the text of one field, which is nil for null. A string has no quotes or escapes.
type test func(text []byte) bool

// step selects a member of an object by its name, or elements of an array.
type step struct {
	name  string
	index int // of an element, or one of the constants below
}

const (
	byName = -1
	every  = -2
)

// testHeader applies t to each header with the name.
func (e *evaluation) testHeader(name string, t test) bool {
	found := false
	for key, value := range e.record.Headers {
		if string(key) != name {
			continue
		}
		if t(value) {
			return true
		}
		found = true
	}
	return !found && t(nil)
}

// testField applies t to each field of data that the path selects.
func (e *evaluation) testField(data []byte, path []step, t test) bool {
	if len(path) == 0 || data == nil {
		return t(unquoted(data))
	}
	e.decoder.Reset(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	found, matched := false, false
	err := visit(e.decoder, path, func(v jsontext.Value) {
		if v.Kind() == 'n' {
			v = nil
		}
		found = true
		matched = matched || t(unquoted(v))
	})
	if err != nil || len(bytes.TrimSpace(data[e.decoder.InputOffset():])) > 0 {
		e.opaque = true
		return t(nil)
	}
	return matched || !found && t(nil)
}

// visit reads the next value from d, and calls f for each part of it that the path selects.
func visit(d *jsontext.Decoder, path []step, f func(jsontext.Value)) error {
	if len(path) == 0 {
		v, err := d.ReadValue()
		if err == nil {
			f(v)
		}
		return err
	}
	s, open, end := path[0], jsontext.Kind('['), jsontext.Kind(']')
	if s.index == byName {
		open, end = '{', '}'
	}
	if d.PeekKind() != open {
		_, err := d.ReadValue()
		return err
	}
	_, err := d.ReadToken()
	for i := 0; err == nil && d.PeekKind() != end; i++ {
		selected := s.index == i || s.index == every
		if s.index == byName {
			name, err := d.ReadValue()
			if err != nil {
				return err
			}
			selected = string(unquoted(name)) == s.name
		}
		if selected {
			err = visit(d, path[1:], f)
		} else {
			_, err = d.ReadValue()
		}
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return err
}

// unquoted returns the contents of a JSON string, and any other data unchanged.
func unquoted(data []byte) []byte {
	if len(data) < 2 || data[0] != '"' || data[len(data)-1] != '"' {
		return data
	}
	if inner := data[1 : len(data)-1]; !bytes.ContainsAny(inner, `\"`) {
		return inner
	}
	text, err := jsontext.AppendUnquote([]byte{}, data)
	if err != nil {
		return data
	}
	return text
}

// orders has, for each operator, the results of a three-way comparison that satisfy it.
var orders = map[string][]int{"==": {0}, "<": {-1}, "<=": {-1, 0}, ">": {1}, ">=": {0, 1}}

func compareText(operator string, literal []byte) test {
	wanted := orders[operator]
	return func(text []byte) bool { return text != nil && slices.Contains(wanted, bytes.Compare(text, literal)) }
}

// compareNumber also accepts a string with a number, which is how Protobuf writes 64-bit integers in JSON.
func compareNumber(operator string, literal *big.Float) test {
	wanted := orders[operator]
	return func(text []byte) bool {
		n := parseNumber(text)
		return n != nil && slices.Contains(wanted, n.Cmp(literal))
	}
}

// parseNumber returns nil unless text is a JSON number. A float64 would confuse neighbouring 64-bit IDs.
func parseNumber(text []byte) *big.Float {
	const maxBytes, precision = 80, 320 // The bits suffice for that many digits.
	if len(text) == 0 || len(text) > maxBytes || !json.Valid(text) {
		return nil
	}
	n, _, err := big.ParseFloat(string(text), 10, precision, big.ToNearestEven)
	if err != nil {
		return nil
	}
	return n
}
