package rest

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// maxMessages limits a request or response, because tiny messages take far more memory than their bytes.
const maxMessages = 10_000

// header is the lossless form of a record header.
type header struct {
	Key   string `json:"key"`
	Value []byte `json:"value"`
}

// incoming is a message to publish.
type incoming struct {
	Key        *string            `json:"key"`
	KeyBytes   []byte             `json:"key_base64"`
	Value      requiredBytes      `json:"value"`
	Headers    map[string]*string `json:"headers"`
	HeaderList []header           `json:"header_list"`
	Partition  *int32             `json:"partition"`
	Timestamp  *int64             `json:"timestamp"`
}

// requiredBytes tells a missing value from null, so that an omission does not delete a key.
type requiredBytes struct {
	data    []byte
	present bool
}

func (b *requiredBytes) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	b.present = true
	return json.UnmarshalDecode(d, &b.data)
}

// messageList validates each message as it is decoded, and leaves every key in KeyBytes.
type messageList []incoming

func (l *messageList) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if token, err := d.ReadToken(); err != nil || token.Kind() != '[' {
		return errors.Join(err, errors.New("expected an array"))
	}
	for i := 0; d.PeekKind() != ']'; i++ {
		if i == maxMessages {
			return fmt.Errorf("a request may have at most %d messages", maxMessages)
		}
		*l = append(*l, incoming{})
		m := &(*l)[i]
		switch err := json.UnmarshalDecode(d, m); {
		case err != nil:
			return err
		case !m.Value.present:
			return errors.New("value is required: base64, or null for a tombstone")
		case m.Key != nil && m.KeyBytes != nil:
			return errors.New("key and key_base64 exclude each other")
		case m.Timestamp != nil && *m.Timestamp < 0:
			return errors.New("timestamp must not be negative")
		case m.Key != nil:
			m.KeyBytes = []byte(*m.Key)
		}
	}
	_, err := d.ReadToken()
	return err
}

func (m *incoming) recordHeaders() (headers []record.Header) {
	for _, h := range m.HeaderList {
		headers = append(headers, record.Header(h))
	}
	if len(headers) > 0 || len(m.Headers) == 0 {
		return headers
	}
	for _, key := range slices.Sorted(maps.Keys(m.Headers)) {
		h := record.Header{Key: key}
		if value := m.Headers[key]; value != nil {
			h.Value = []byte(*value)
		}
		headers = append(headers, h)
	}
	return headers
}

// outgoing is a message that was read. KeyBytes and HeaderList are set only if Key and Headers would lose data.
type outgoing struct {
	Offset     int64              `json:"offset"`
	Timestamp  int64              `json:"timestamp"`
	Key        *string            `json:"key"`
	KeyBytes   []byte             `json:"key_base64,omitempty"`
	Value      []byte             `json:"value"`
	Headers    map[string]*string `json:"headers"`
	HeaderList []header           `json:"header_list,omitempty"`
}

// outgoingMemory estimates the bytes that r takes in a response. An empty header has only two bytes in the log.
func outgoingMemory(r logs.Record) int {
	const perMessage, perHeader = 256, 128
	return len(r.Encoded) + perMessage + perHeader*r.HeaderCount
}

func newOutgoing(r logs.Record) outgoing {
	m := outgoing{Offset: r.Offset, Timestamp: r.Timestamp, Value: bytes.Clone(r.Value), Headers: map[string]*string{}}
	if utf8.Valid(r.Key) {
		m.Key = text(r.Key)
	} else {
		m.KeyBytes = bytes.Clone(r.Key)
	}
	// A JSON object has no order, so Headers stands for the order of its names, as in recordHeaders.
	var previous []byte
	sorted := true
	for key, value := range r.Headers() {
		if utf8.Valid(value) {
			m.Headers[string(key)] = text(value)
		}
		sorted = sorted && bytes.Compare(previous, key) <= 0
		previous = key
	}
	if len(m.Headers) < r.HeaderCount || !sorted {
		for key, value := range r.Headers() {
			m.HeaderList = append(m.HeaderList, header{string(key), bytes.Clone(value)})
		}
	}
	return m
}

func text(data []byte) *string {
	if data == nil {
		return nil
	}
	return new(string(data))
}
