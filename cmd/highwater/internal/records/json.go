package records

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/franz-go/pkg/kgo"
)

// appendRecordJSON appends r as one line of JSON. Keys and values that are not valid UTF-8 use the base64
// fields, and null ones are omitted.
func appendRecordJSON(line []byte, r *kgo.Record) []byte {
	line = append(append(line, `{"topic":"`...), r.Topic...) // A topic's name needs no escapes.
	line = strconv.AppendInt(append(line, `","partition":`...), int64(r.Partition), 10)
	line = strconv.AppendInt(append(line, `,"offset":`...), r.Offset, 10)
	line = strconv.AppendInt(append(line, `,"timestamp_ms":`...), r.Timestamp.UnixMilli(), 10)
	line = appendField(appendField(line, `,"key`, r.Key), `,"value`, r.Value)
	separator := `,"headers":[{"key":`
	for _, h := range r.Headers {
		var notText error
		line, notText = jsontext.AppendQuote(append(line, separator...), h.Key)
		if notText != nil {
			line = appendField(line, `,"key`, []byte(h.Key))
		}
		line, separator = append(appendField(line, `,"value`, h.Value), '}'), `,{"key":`
	}
	if len(r.Headers) > 0 {
		line = append(line, ']')
	}
	return append(line, "}\n"...)
}

// appendField appends data as text or else as base64, unless it is null. start is the field up to the end of its name.
func appendField(line []byte, start string, data []byte) []byte {
	if data == nil {
		return line
	}
	line = append(line, start...)
	if text, err := jsontext.AppendQuote(append(line, `":`...), data); err == nil {
		return text
	}
	return append(base64.StdEncoding.AppendEncode(append(line, `_base64":"`...), data), '"')
}

// maxTimestamp is the latest time, in milliseconds, that the client library can write.
const maxTimestamp = math.MaxInt64 / int64(time.Millisecond)

// The fields of a record, of which a header has the first four.
var fieldNames = []string{
	"key", "value", "key_base64", "value_base64", "topic", "partition", "offset", "timestamp_ms", "headers",
}

// recordParser is the inverse of appendRecordJSON. It walks the two kinds of objects itself, because decoding by
// reflection took most of the time of `produce`. After the first error, it reads nothing more.
type recordParser struct {
	rest    []byte // of the line
	field   string // whose value is being read
	err     error
	scratch []byte // for a string with escapes
}

// parse returns the record of a line. Its partition is -1 if the line has none.
func (p *recordParser) parse(line []byte) (*kgo.Record, error) {
	p.rest, p.field, p.err = line, "", nil
	if p.peek() != '{' {
		return nil, errors.New("the line is not a JSON object: write one record on each line, as jq -c does")
	}
	r := &kgo.Record{Partition: -1}
	r.Key, r.Value = p.object(r)
	p.peek()
	if len(p.rest) > 0 {
		p.failf("invalid JSON: text follows the object")
	}
	return r, p.err
}

func (p *recordParser) failf(format string, args ...any) {
	if p.err == nil {
		p.rest, p.err = nil, fmt.Errorf(format, args...)
	}
}

// peek skips white space, and returns the next byte or 0.
func (p *recordParser) peek() byte {
	for ; len(p.rest) > 0; p.rest = p.rest[1:] {
		if c := p.rest[0]; c > ' ' || c != ' ' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

func (p *recordParser) take(c byte) bool {
	found := p.peek() == c
	if found {
		p.rest = p.rest[1:]
	}
	return found
}

func (p *recordParser) expect(c byte) {
	if !p.take(c) {
		p.failf("invalid JSON: expected %q before %.20q", c, p.rest)
	}
}

// list calls item for each element of an array or member of an object.
func (p *recordParser) list(begin, end byte, item func()) {
	p.expect(begin)
	for more := p.peek() != end; more; more = p.take(',') {
		item()
	}
	p.expect(end)
}

// object reads a record into r, or a header if r is nil, and returns its key and value.
func (p *recordParser) object(r *kgo.Record) (key, value []byte) {
	var data [4][]byte // the first fields
	seen := 0
	p.list('{', '}', func() {
		name := p.text()
		i := slices.IndexFunc(fieldNames, func(known string) bool { return known == string(name) })
		if i < 0 || r == nil && i >= len(data) {
			p.failf("the field %.100q is unknown: correct its name, or remove it", string(name))
			return
		}
		p.field = fieldNames[i]
		if seen&(1<<i) != 0 {
			p.failf("the field %q is repeated", p.field)
		}
		seen |= 1 << i
		p.expect(':')
		switch {
		case p.peek() == 'n' && bytes.HasPrefix(p.rest, []byte("null")):
			p.rest = p.rest[len("null"):]
		case i < len(data):
			data[i] = p.data(i >= 2)
		default:
			p.attribute(r)
		}
	})
	for i, decoded := range data[2:] {
		// A header's key always has the text too, so that readers can rely on it.
		if decoded != nil && data[i] != nil && (r != nil || i > 0) {
			p.failf("the %s is given both as text and as base64: remove one", fieldNames[i])
		} else if decoded != nil {
			data[i] = decoded
		}
	}
	return data[0], data[1]
}

// attribute reads the value of a field that only a record has.
func (p *recordParser) attribute(r *kgo.Record) {
	switch p.field {
	case "topic":
		p.text()
	case "offset":
		p.integer(math.MaxInt64)
	case "partition":
		r.Partition = int32(p.integer(math.MaxInt32))
	case "timestamp_ms":
		r.Timestamp = time.UnixMilli(p.integer(maxTimestamp))
	default:
		if p.peek() != '[' {
			p.failf(`the field "headers" must be a list, such as [{"key":"origin","value":"shop"}]`)
		}
		p.list('[', ']', func() {
			key, value := p.object(nil)
			if key == nil {
				p.failf("a header has no key")
			}
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(key), Value: value})
		})
	}
}

// integer reads a number from -1 to limit.
func (p *recordParser) integer(limit int64) int64 {
	negative, n, digits := p.take('-'), uint64(0), 0
	for ; digits < len(p.rest) && p.rest[digits]-'0' <= 9; digits++ {
		n = 10*n + uint64(p.rest[digits]-'0')
	}
	number := p.rest[:digits]
	p.rest = p.rest[digits:]
	if next := p.peek(); digits == 0 || digits > 19 || digits > 1 && number[0] == '0' || n > uint64(limit) ||
		negative && n != 1 || next == '.' || next == 'e' || next == 'E' {
		p.failf("the field %q must be an integer from -1 to %d", p.field, limit)
	}
	if negative {
		return -1
	}
	return int64(n)
}

// text reads a string, which is valid until the next call.
func (p *recordParser) text() []byte {
	if p.peek() != '"' {
		p.expect('"')
		return nil
	}
	s, end, plain := p.rest, 1, true
	for ; end < len(s) && s[end] != '"'; end++ {
		if c := s[end]; c == '\\' {
			end, plain = end+1, false
		} else if c < ' ' || c > '~' {
			plain = false
		}
	}
	if end >= len(s) {
		p.failf("invalid JSON: the line ends within a string")
		return nil
	}
	p.rest = s[end+1:]
	if plain {
		return s[1:end]
	}
	var err error
	p.scratch, err = jsontext.AppendUnquote(p.scratch[:0], s[:end+1])
	if err != nil {
		p.failf("invalid JSON: %w", err)
	}
	return p.scratch
}

// data reads a key or value, which is not nil.
func (p *recordParser) data(isBase64 bool) []byte {
	if p.peek() != '"' {
		p.failf("the field %q must be a string or null", p.field)
	}
	if !isBase64 {
		return append([]byte{}, p.text()...)
	}
	data, err := base64.StdEncoding.AppendDecode([]byte{}, p.text())
	if err != nil {
		p.failf("the field %q is invalid: %w", p.field, err)
	}
	return data
}
