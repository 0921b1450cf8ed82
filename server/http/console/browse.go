package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/filter"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/schema"
)

// Limits on one page of the message browser, which its partitions share.
const (
	pageMessages   = 100
	pagePartitions = 50
	pageScanned    = 50_000 // records, with a filter
	pageBytes      = 8 << 20
	pageExamined   = 32 << 20 // bytes of records after decompression and decoding

	shownBytes       = 8 << 10 // of a key or value
	shownHeaders     = 32
	shownHeaderBytes = 256
)

// search selects messages. "newest" pages backwards, and "tail" skips what does not fit in a page.
type search struct {
	From      string  `json:"from"` // newest, tail, beginning, offset or time
	At        int64   `json:"at"`   // the offset or the time
	Partition *int32  `json:"partition"`
	Filter    string  `json:"filter"` // text in the key, the value or a header
	Where     string  `json:"where"`  // a filter on fields; see package filter
	Cursor    []int64 `json:"cursor"` // from the previous page
}

type page struct {
	Messages []message `json:"messages"`
	Cursor   []int64   `json:"cursor"` // by partition; -1 if not yet known
	More     bool      `json:"more"`
	tally
	Remaining   int64 `json:"remaining"` // offsets beyond the cursor, in the partitions that are available
	Skipped     int64 `json:"skipped"`
	Unavailable int   `json:"unavailable"` // partitions
}

// tally counts the records that a page has examined.
type tally struct {
	Scanned int `json:"scanned"`
	Opaque  int `json:"opaque"` // records in which search.Where found no JSON
	bytes   int
}

type message struct {
	Partition int32        `json:"partition"`
	Offset    int64        `json:"offset"`
	Timestamp int64        `json:"timestamp"`
	Key       field        `json:"key"`
	Value     field        `json:"value"`
	Headers   [][2]*string `json:"headers"`
}

type field struct {
	Text   *string `json:"text"`
	Bytes  int     `json:"bytes"`
	Schema *int32  `json:"schema,omitempty"`
}

// browser fills one page.
type browser struct {
	search  search
	page    page
	console *console
	request *gateway.Request
	topic   *logs.Topic
	text    []byte         // search.Filter in lower case
	where   *filter.Filter // nil without search.Where
	shares  int            // partitions on this page
}

func (c *console) browse(r *gateway.Request) (_ any, err error) {
	b := &browser{console: c, request: r, page: page{Messages: []message{}}}
	if err := r.ReadJSON(&b.search); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"newest", "tail", "beginning", "offset", "time"}, b.search.From) || b.search.At < 0 {
		return nil, gateway.Invalidf("from must be newest, tail, beginning, offset or time, and at must be 0 or more")
	}
	if strings.TrimSpace(b.search.Where) != "" {
		b.where, err = filter.Parse(b.search.Where)
		if err != nil {
			return nil, gateway.Invalidf("%v", err)
		}
	}
	b.topic, err = r.Topic()
	if err != nil {
		return nil, err
	}
	if p := b.search.Partition; p != nil {
		if err := b.topic.Check(*p); err != nil {
			return nil, err
		}
		b.topic = b.topic.Only(*p)
	}
	if _, err := r.Reserve(pageMessages * 2 * shownBytes); err != nil {
		return nil, err
	}
	spans := b.unread()
	b.text, b.shares = bytes.ToLower([]byte(b.search.Filter)), min(len(spans), pagePartitions)
	b.page.More = len(spans) > b.shares
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	for _, s := range spans[:b.shares] {
		err := b.read(ctx, s)
		if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ThrottlingQuotaExceeded) {
			return nil, err
		}
		if err != nil {
			b.page.Unavailable++
			b.page.More = true
		}
	}
	for _, s := range spans {
		if cursor := b.page.Cursor[s.partition]; b.search.From == "newest" {
			b.page.Remaining += cursor - s.low
		} else {
			b.page.Remaining += s.high - cursor
		}
	}
	return b.page, nil
}

// span is the offsets [low, high) of a partition.
type span struct {
	partition int32
	low, high int64
}

// unread sets the page's cursor, and returns what remains to be read, longest first.
func (b *browser) unread() (spans []span) {
	offsets := func(timestamp int64) []int64 {
		return logs.Offsets(b.request.Context(), b.request.Kafka(), timestamp, b.topic)[b.topic.Name]
	}
	end := int64(logs.Latest)
	if b.search.From == "tail" { // shows open transactions in full when they commit
		end = logs.LastStable
	}
	starts, ends := offsets(logs.Earliest), offsets(end)
	switch b.search.From {
	case "newest", "tail":
		b.page.Cursor = slices.Clone(ends)
	case "time":
		b.page.Cursor = offsets(b.search.At)
	default:
		b.page.Cursor = slices.Repeat([]int64{b.search.At}, len(ends))
	}
	for i := range ends {
		at, s := &b.page.Cursor[i], span{int32(i), starts[i], ends[i]}
		if i < len(b.search.Cursor) && b.search.Cursor[i] >= 0 {
			*at = b.search.Cursor[i]
		}
		if min(*at, s.low, s.high) < 0 {
			if *at == logs.AfterEnd { // too large for JavaScript
				*at = -1
			}
			if only := b.search.Partition; only == nil || *only == s.partition {
				b.page.Unavailable++
			}
			continue
		}
		*at = min(max(*at, s.low), s.high)
		if b.search.From == "newest" {
			s.high = *at
		} else {
			s.low = *at
		}
		if s.low < s.high {
			spans = append(spans, s)
		}
	}
	slices.SortStableFunc(spans, func(a, b span) int { return cmp.Compare(b.high-b.low, a.high-a.low) })
	return spans
}

// read adds a partition's share of messages to the page, and moves its cursor.
func (b *browser) read(ctx context.Context, s span) error {
	read := b.readFirst
	if b.search.From == "newest" || b.search.From == "tail" {
		read = b.readLast
	}
	found, covered, err := read(ctx, s, pageMessages/b.shares)
	if err != nil {
		return err
	}
	b.page.Messages = append(b.page.Messages, found...)
	switch cursor := &b.page.Cursor[s.partition]; b.search.From {
	case "newest":
		*cursor, b.page.More = covered.low, b.page.More || covered.low > s.low
	case "tail":
		*cursor, b.page.Skipped = covered.high, b.page.Skipped+covered.low-s.low
	default: // no progress means an open transaction
		*cursor, b.page.More = covered.high, b.page.More || s.low < covered.high && covered.high < s.high
	}
	return nil
}

// readFirst returns up to n matches from the start of s, and the part of s that has no others.
func (b *browser) readFirst(ctx context.Context, s span, n int) (found []message, covered span, err error) {
	c, before := logs.Cursor{Topic: b.topic, Partition: s.partition, Offset: s.low}, b.page.tally
	err = c.Scan(ctx, b.request.Kafka(), s.high, pageBytes/b.shares, func(r logs.Record) bool {
		if len(found) == n || b.page.Scanned-before.Scanned == pageScanned/b.shares || b.usedBytes(before) {
			return false
		}
		found = b.appendMatch(ctx, found, s.partition, r)
		return ctx.Err() == nil
	})
	return found, span{s.partition, s.low, c.Offset}, cmp.Or(err, ctx.Err())
}

// usedBytes reports whether a partition has examined its share of bytes. before is the tally at its start.
func (b *browser) usedBytes(before tally) bool {
	return b.page.bytes-before.bytes >= pageExamined/b.shares
}

// readLast is readFirst for the end of s.
func (b *browser) readLast(ctx context.Context, s span, n int) (found []message, covered span, err error) {
	records, maxBytes := n, pageBytes/b.shares
	if len(b.text) > 0 || b.where != nil {
		records = pageScanned / b.shares
	}
	width, narrowed := int64(records), false
	for before := b.page.tally; ; found, b.page.tally = nil, before {
		first := max(s.low, s.high-width)
		c, low := logs.Cursor{Topic: b.topic, Partition: s.partition, Offset: first}, first
		err = c.Scan(ctx, b.request.Kafka(), s.high, maxBytes, func(r logs.Record) bool {
			if b.usedBytes(before) {
				return false
			}
			found = b.appendMatch(ctx, found, s.partition, r)
			if len(found) > n {
				low, found = found[0].Offset+1, found[1:]
			}
			return ctx.Err() == nil
		})
		switch err = cmp.Or(err, ctx.Err()); {
		case err != nil:
			return nil, s, err
		case c.Offset < s.high && c.End < s.high: // an open transaction
			s.high = max(s.low, c.End)
		case c.Offset < s.high && (c.Fetched >= maxBytes || b.usedBytes(before)):
			width, narrowed = max(1, (c.Offset-first)/2), true
		case 4*(b.page.Scanned-before.Scanned) < records && first > s.low && !narrowed: // mostly compacted or aborted
			width *= 4
		default:
			return found, span{s.partition, low, s.high}, nil
		}
	}
}

func (b *browser) appendMatch(ctx context.Context, found []message, partition int32, r logs.Record) []message {
	b.page.Scanned++
	m := message{Partition: partition, Offset: r.Offset, Timestamp: r.Timestamp}
	key := b.decode(ctx, &m.Key, r, r.Key, schema.KeyHeader)
	value := b.decode(ctx, &m.Value, r, r.Value, schema.ValueHeader)
	matches := func(data []byte) bool { return len(b.text) == 0 || bytes.Contains(bytes.ToLower(data), b.text) }
	matched := matches(key) || matches(value)
	b.page.bytes += len(key) + len(value)
	for name, data := range r.Headers() {
		b.page.bytes += len(name) + len(data)
		matched = matched || matches(name) || matches(data)
		if len(m.Headers) < shownHeaders {
			m.Headers = append(m.Headers,
				[2]*string{logs.Printable(name, shownHeaderBytes), logs.Printable(data, shownHeaderBytes)})
		}
	}
	if matched && b.where != nil {
		var opaque bool
		matched, opaque = b.where.Match(filter.Record{Key: key, Value: value, Headers: r.Headers()})
		if opaque {
			b.page.Opaque++
		}
	}
	if !matched {
		return found
	}
	m.Key.Text, m.Value.Text = logs.Printable(key, shownBytes), logs.Printable(value, shownBytes)
	return append(found, m)
}

// decode describes data in f, and returns the form to search and show.
func (b *browser) decode(ctx context.Context, f *field, r logs.Record, data []byte, schemaHeader string) []byte {
	f.Bytes = len(data)
	if b.console.Decode == nil {
		return data
	}
	var header []byte
	for name, value := range r.Headers() {
		if string(name) == schemaHeader {
			header = value
		}
	}
	subject := schema.TopicSubject(b.topic.Name, schemaHeader)
	if decoded, id, ok := b.console.Decode(ctx, b.request, subject, data, header); ok {
		data, f.Schema = decoded, &id
	}
	return data
}
