package rest

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/segmentio/asm/base64"
)

var (
	publicationFields = []string{"messages", "acks", "producer"}
	messageFields     = []string{"value", "key", "headers", "partition", "timestamp", "key_base64", "header_list"}
	headerFields      = []string{"key", "value"}
)

// Scan implements gateway.Scanner. It accepts all valid bodies but a few unusual ones, such as those with -0.
func (p *publication) Scan(body []byte) bool {
	s := scanner{rest: body, decoded: p.decoded}
	found := publication{Acks: p.Acks}
	var seen uint
	for more := s.open('{', '}'); more; more = s.next('}') {
		switch name := s.field(&seen, publicationFields); {
		case name == "messages":
			objects := min(bytes.Count(body, []byte("{")), bytes.Count(body, []byte(","))+1)
			found.Messages = make(messageList, 0, min(objects, maxMessages))
			for more := s.open('[', ']'); more; more = s.next(']') {
				s.require(len(found.Messages) < maxMessages)
				found.Messages = append(found.Messages, s.message())
			}
		case name == "acks":
			found.Acks = string(s.text())
		case !s.null():
			found.Producer = new(producer)
			s.require(found.Producer.UnmarshalText(s.text()) == nil)
		}
	}
	s.skipSpace()
	if s.failed || len(s.rest) > 0 {
		return false
	}
	p.Messages, p.Acks, p.Producer = found.Messages, found.Acks, found.Producer
	return true
}

func (s *scanner) message() (m incoming) {
	var key []byte
	var seen uint
	for more := s.open('{', '}'); more; more = s.next('}') {
		name := s.field(&seen, messageFields)
		m.Value.present = m.Value.present || name == "value"
		if s.null() {
			continue
		}
		switch name {
		case "value":
			m.Value.data = s.base64()
		case "key":
			key = s.keep(append(s.decoded, s.text()...))
		case "key_base64":
			m.KeyBytes = s.base64()
		case "partition":
			m.Partition = new(int32(s.number(32)))
		case "timestamp":
			m.Timestamp = new(s.number(64))
		case "headers":
			m.Headers = s.headers()
		case "header_list":
			for more := s.open('[', ']'); more; more = s.next(']') {
				m.HeaderList = append(m.HeaderList, s.header())
			}
		}
	}
	s.require(m.Value.present && (key == nil || m.KeyBytes == nil))
	if key != nil {
		m.KeyBytes = key
	}
	return m
}

func (s *scanner) headers() map[string]*string {
	headers := map[string]*string{}
	for more := s.open('{', '}'); more; more = s.next('}') {
		name := string(s.text())
		_, repeated := headers[name]
		s.require(!repeated && s.skip(':'))
		headers[name] = nil
		if !s.null() {
			headers[name] = new(string(s.text()))
		}
	}
	return headers
}

func (s *scanner) header() (h header) {
	var seen uint
	for more := s.open('{', '}'); more; more = s.next('}') {
		if s.field(&seen, headerFields) == "key" {
			h.Key = string(s.text())
		} else if !s.null() {
			h.Value = s.base64()
		}
	}
	return h
}

// scanner reads JSON without reflection. It gives no reason for a failure, after which it finds only the end.
type scanner struct {
	rest    []byte
	decoded []byte // the keys and values so far, which are no longer than the body
	failed  bool
}

func (s *scanner) require(holds bool) {
	if !holds {
		s.rest, s.failed = nil, true
	}
}

func (s *scanner) skipSpace() {
	for len(s.rest) > 0 && (s.rest[0] == ' ' || s.rest[0] == '\n' || s.rest[0] == '\t' || s.rest[0] == '\r') {
		s.rest = s.rest[1:]
	}
}

// skip consumes c if it is next.
func (s *scanner) skip(c byte) bool {
	s.skipSpace()
	if len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// null consumes null if it is next.
func (s *scanner) null() (found bool) {
	s.skipSpace()
	s.rest, found = bytes.CutPrefix(s.rest, []byte("null"))
	return found
}

// open consumes the start of an array or object, and reports whether an element follows.
func (s *scanner) open(start, end byte) bool {
	s.require(s.skip(start))
	return !s.failed && !s.skip(end)
}

// next consumes what follows an element, and reports whether there is another.
func (s *scanner) next(end byte) bool {
	more := s.skip(',')
	s.require(more || s.skip(end))
	return more
}

// field consumes the name of a field and its colon. seen has a bit for each of the names, which may occur only once.
func (s *scanner) field(seen *uint, names []string) string {
	name := s.text()
	for i, known := range names {
		if known == string(name) && *seen&(1<<i) == 0 && s.skip(':') {
			*seen |= 1 << i
			return known
		}
	}
	s.require(false)
	return ""
}

// text consumes a string. The result may point into the body.
func (s *scanner) text() []byte {
	s.skipSpace()
	quoted, plain := s.rest, true
	s.require(s.skip('"'))
	for i := 0; i < len(s.rest); i++ {
		switch c := s.rest[i]; {
		case c == '"' && plain:
			s.rest = s.rest[i+1:]
			return quoted[1 : i+1]
		case c == '"':
			s.rest = s.rest[i+1:]
			text, err := jsontext.AppendUnquote(nil, quoted[:i+2])
			s.require(err == nil)
			return text
		case c == '\\':
			plain = false
			i++
		case c < ' ' || c > '~':
			plain = false
		}
	}
	s.require(false)
	return nil
}

// base64 consumes a string and decodes it. It first tries without text, which takes longer than the decoding.
func (s *scanner) base64() []byte {
	s.skipSpace()
	if len(s.rest) > 0 && s.rest[0] == '"' {
		encoded, rest, found := bytes.Cut(s.rest[1:], []byte(`"`))
		if data := s.decode(encoded); found && data != nil {
			s.rest = rest
			return data
		}
	}
	data := s.decode(s.text())
	s.require(data != nil)
	return data
}

// decode returns nil for invalid input. The comparison of lengths finds line breaks, which Decode skips.
func (s *scanner) decode(encoded []byte) []byte {
	all := slices.Grow(s.decoded, base64.StdEncoding.DecodedLen(len(encoded)))
	n, err := base64.StdEncoding.Decode(all[len(all):cap(all)], encoded)
	if err != nil || base64.StdEncoding.EncodedLen(n) != len(encoded) {
		return nil
	}
	return s.keep(all[:len(all)+n])
}

// keep takes s.decoded with more bytes, and returns those.
func (s *scanner) keep(all []byte) []byte {
	added := all[len(s.decoded):]
	s.decoded = all
	return added
}

// number consumes an integer that is not negative.
func (s *scanner) number(bits int) int64 {
	s.skipSpace()
	end := 0
	for end < len(s.rest) && '0' <= s.rest[end] && s.rest[end] <= '9' {
		end++
	}
	digits := s.rest[:end]
	s.rest = s.rest[end:]
	n, err := strconv.ParseInt(string(digits), 10, bits)
	s.require(err == nil && (end == 1 || digits[0] != '0'))
	return n
}
