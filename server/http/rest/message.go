package rest

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/highwater-log/highwater/core/record"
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
