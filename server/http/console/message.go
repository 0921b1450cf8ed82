package console

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/schema"
)

type message struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
	Timestamp int64 `json:"timestamp"`
	Key       field `json:"key"`
	Value     field `json:"value"`
}

// field is a key, a value or a part of a header, as a page shows it.
type field struct {
	Text   *string `json:"text"`  // nil for null
	Bytes  int     `json:"bytes"` // in the record
	Schema *int32  `json:"schema,omitempty"`
	Binary bool    `json:"binary,omitempty"` // Text is hexadecimal
	Cut    bool    `json:"cut,omitempty"`    // Text has only the start
}

// content is the form of a field to search and show. It is valid while its record is.
type content struct {
	data   []byte
	stored int // bytes before decoding
	schema *int32
}

func raw(data []byte) content { return content{data: data, stored: len(data)} }

func (c content) show(limit int) field {
	return field{logs.Printable(c.data, limit), c.stored, c.schema, logs.IsBinary(c.data), len(c.data) > limit}
}

// decoder applies the registered schemas that the caller may read to the records of a topic.
type decoder struct {
	console *console
	request *gateway.Request
	topic   *logs.Topic
}

func (d *decoder) decode(ctx context.Context, r logs.Record) (key, value content) {
	return d.decodeField(ctx, r, r.Key, schema.KeyHeader), d.decodeField(ctx, r, r.Value, schema.ValueHeader)
}

func (d *decoder) decodeField(ctx context.Context, r logs.Record, data []byte, schemaHeader string) content {
	if d.console.Decode == nil {
		return raw(data)
	}
	var header []byte
	for name, value := range r.Headers() {
		if string(name) == schemaHeader {
			header = value
		}
	}
	subject := schema.TopicSubject(d.topic.Name, schemaHeader)
	if decoded, id, ok := d.console.Decode(ctx, d.request, subject, data, header); ok {
		return content{decoded, len(data), &id}
	}
	return raw(data)
}

// Limits on one record as a page shows it. The page offers a download of the rest.
const (
	shownBytes   = 1 << 20 // of the key, of the value, and of all headers together
	shownHeaders = 1000
)

// wholeMessage is a message with its headers.
type wholeMessage struct {
	message
	Headers     [][2]field `json:"headers"`
	HeaderCount int        `json:"header_count"`
}

func (c *console) readMessage(r *gateway.Request) (any, error) {
	partition, badPartition := r.QueryInt("partition", 0, 0, math.MaxInt32)
	offset, badOffset := r.QueryInt("offset", 0, 0, math.MaxInt64-1)
	topic, err := r.Topic()
	if err := cmp.Or(badPartition, badOffset, err); err != nil {
		return nil, err
	}
	if err := topic.Check(int32(partition)); err != nil {
		return nil, err
	}
	if _, err := r.Reserve(2 * shownBytes); err != nil {
		return nil, err
	}
	var m *wholeMessage
	d, cursor := decoder{c, r, topic}, logs.Cursor{Topic: topic, Partition: int32(partition), Offset: offset}
	err = cursor.Scan(r.Context(), r.Kafka(), offset+1, 1, func(record logs.Record) bool {
		key, value := d.decode(r.Context(), record)
		m = &wholeMessage{Headers: [][2]field{}, HeaderCount: record.HeaderCount}
		m.message = message{cursor.Partition, offset, record.Timestamp, key.show(shownBytes), value.show(shownBytes)}
		left := shownBytes
		for name, data := range record.Headers() {
			if left <= 0 || len(m.Headers) == shownHeaders {
				break
			}
			m.Headers = append(m.Headers, [2]field{raw(name).show(left), raw(data).show(left)})
			left -= len(name) + len(data)
		}
		return true
	})
	if m == nil && (err == nil || errors.Is(err, kerr.OffsetOutOfRange)) {
		err = gateway.Errorf(http.StatusNotFound, "RESOURCE_NOT_FOUND",
			"%s-%d has no record at offset %d: retention or compaction may have deleted it",
			topic.Name, partition, offset)
	}
	return m, err
}
