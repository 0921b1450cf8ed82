package records

import (
	"encoding/base64"
	"strconv"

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
