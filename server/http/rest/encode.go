package rest

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/segmentio/asm/base64"

	"github.com/highwater-log/highwater/server/admin/logs"
)

// outgoingMemory estimates the bytes that r takes in a response. An empty header has only two bytes in the log.
func outgoingMemory(r logs.Record) int {
	const perMessage, perHeader = 256, 128
	return base64.StdEncoding.EncodedLen(len(r.Encoded)) + perMessage + perHeader*r.HeaderCount
}

// appendMessage appends the JSON of a message that was read. It has key_base64 and header_list only if key and headers
// would lose data.
func appendMessage(out []byte, r logs.Record) []byte {
	out = strconv.AppendInt(append(out, `{"offset":`...), r.Offset, 10)
	out = strconv.AppendInt(append(out, `,"timestamp":`...), r.Timestamp, 10)
	if utf8.Valid(r.Key) {
		out = appendText(append(out, `,"key":`...), r.Key)
	} else {
		out = appendBase64(append(out, `,"key":null,"key_base64":`...), r.Key)
	}
	out = appendBase64(append(out, `,"value":`...), r.Value)
	return append(appendHeaders(out, r), '}')
}

func appendHeaders(out []byte, r logs.Record) []byte {
	type pair struct{ key, value []byte }
	byKey := func(a, b pair) int { return bytes.Compare(a.key, b.key) }
	texts := make([]pair, 0, 8)
	for key, value := range r.Headers() {
		if utf8.Valid(value) {
			texts = append(texts, pair{key, value})
		}
	}
	// A JSON object has no order, so it stands for the order of its names, as in recordHeaders.
	complete := len(texts) == r.HeaderCount && slices.IsSortedFunc(texts, byKey)
	slices.SortStableFunc(texts, byKey)
	out = append(out, `,"headers":{`...)
	for i, h := range texts {
		if i+1 < len(texts) && bytes.Equal(h.key, texts[i+1].key) {
			complete = false
			continue
		}
		out = appendText(append(appendText(out, h.key), ':'), h.value)
		out = append(out, ',')
	}
	out = endList(out, '}')
	if complete {
		return out
	}
	out = append(out, `,"header_list":[`...)
	for key, value := range r.Headers() {
		out = appendText(append(out, `{"key":`...), key)
		out = append(appendBase64(append(out, `,"value":`...), value), "},"...)
	}
	return endList(out, ']')
}

// appendPlacements appends what encoding/json would, for messages that have been written.
func appendPlacements(out []byte, placements []placement) []byte {
	out = append(out, '[')
	for _, p := range placements {
		out = strconv.AppendInt(append(out, `{"partition":`...), int64(p.Partition), 10)
		out = strconv.AppendInt(append(out, `,"offset":`...), p.Offset, 10)
		if p.Duplicate {
			out = append(out, `,"duplicate":true`...)
		}
		out = append(out, "},"...)
	}
	return endList(out, ']')
}

// endList closes an array or object that has a comma after each element.
func endList(out []byte, end byte) []byte { return append(bytes.TrimSuffix(out, []byte(",")), end) }

func appendText(out, text []byte) []byte {
	if text == nil {
		return append(out, "null"...)
	}
	for _, c := range text {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			quoted, _ := json.Marshal(string(text)) // cannot fail
			return append(out, quoted...)
		}
	}
	return append(append(append(out, '"'), text...), '"')
}

func appendBase64(out, data []byte) []byte {
	if data == nil {
		return append(out, "null"...)
	}
	size := base64.StdEncoding.EncodedLen(len(data))
	out = slices.Grow(append(out, '"'), size)
	base64.StdEncoding.Encode(out[len(out):][:size], data)
	return append(out[:len(out)+size], '"')
}
