package records

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// recordJSON is a record in --output json. Keys and values that are not valid UTF-8 use the base64 fields; null ones
// are omitted.
type recordJSON struct {
	Topic       string       `json:"topic"`
	Partition   int32        `json:"partition"`
	Offset      int64        `json:"offset"`
	Timestamp   int64        `json:"timestamp_ms"`
	Key         *string      `json:"key,omitempty"`
	KeyBase64   []byte       `json:"key_base64,omitempty"`
	Value       *string      `json:"value,omitempty"`
	ValueBase64 []byte       `json:"value_base64,omitempty"`
	Headers     []headerJSON `json:"headers,omitempty"`
}

type headerJSON struct {
	Key         string  `json:"key"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
}

// appendRecordJSON appends r as one line of JSON.
func appendRecordJSON(line []byte, r *kgo.Record) []byte {
	j := recordJSON{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli()}
	j.Key, j.KeyBase64 = textOrBytes(r.Key)
	j.Value, j.ValueBase64 = textOrBytes(r.Value)
	for _, h := range r.Headers {
		hj := headerJSON{Key: h.Key}
		hj.Value, hj.ValueBase64 = textOrBytes(h.Value)
		j.Headers = append(j.Headers, hj)
	}
	text, err := json.Marshal(j)
	if err != nil {
		panic(fmt.Sprintf("encode record as JSON: %v", err))
	}
	return append(append(line, text...), '\n')
}

func textOrBytes(p []byte) (*string, []byte) {
	if p == nil {
		return nil, nil
	}
	if !utf8.Valid(p) {
		return nil, p
	}
	return new(string(p)), nil
}
