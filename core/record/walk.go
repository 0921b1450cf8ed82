package record

import (
	"fmt"
	"iter"
)

// minRecordSize is the size of a record with null key, null value and no headers, in bytes.
const minRecordSize = 7

// Record is one decoded record. Key and Value alias the batch; nil means null, which differs from empty.
type Record struct {
	Index          int32 // offset delta; also the index in the batch, unless that is compacted
	Attributes     int8  // unused
	TimestampDelta int64 // milliseconds from the batch's base timestamp
	Key            []byte
	Value          []byte
	HeaderCount    int
	Encoded        []byte // the whole record, including its length
	headers        []byte
}

// Header is one header of a record. Nil value is null.
type Header struct {
	Key   string
	Value []byte
}

// Headers yields the key and value of each header. Both alias the batch.
func (r *Record) Headers() iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		c := cursor{p: r.headers}
		for range r.HeaderCount {
			if !yield(c.bytes("header key"), c.nullable("header value")) {
				return
			}
		}
	}
}

// MalformedError identifies a malformed record and the problem with it.
type MalformedError struct {
	Index  int32
	Reason string
}

// Error implements error.
func (e *MalformedError) Error() string { return fmt.Sprintf("record %d: %s", e.Index, e.Reason) }

// Walk calls f, if it is not nil, for each record in the uncompressed data records. It requires exactly count records
// with exact lengths and offset deltas 0, 1, 2 and so on. It stops with a *MalformedError or the first error from f.
// The *Record is reused between calls, but its slices stay valid as long as records does. Allocation does not depend
// on the input.
func Walk(records []byte, count int32, f func(*Record) error) error {
	return walk(records, count, count-1, f)
}

// walk requires increasing offset deltas of at most last.
func walk(records []byte, count, last int32, f func(*Record) error) error {
	rec := Record{Index: -1}
	rest := records
	for i := range count {
		var reason string
		rest, reason = rec.decode(rest, int(rec.Index)+1, int(last)-int(count-1-i))
		if reason != "" {
			return &MalformedError{Index: i, Reason: reason}
		}
		if f == nil {
			continue
		}
		if err := f(&rec); err != nil {
			return err
		}
	}
	if len(rest) > 0 {
		return &MalformedError{Index: count, Reason: "bytes follow the last record"}
	}
	return nil
}

// decode reads a record with an offset delta from low to high from the front of p. It returns the remaining bytes, or
// why the record is malformed.
func (r *Record) decode(p []byte, low, high int) (rest []byte, reason string) {
	c := cursor{p: p}
	length := c.varint("length")
	if c.reason == "" && (length < 0 || length > len(c.p)) {
		c.fail("length", "runs past the batch")
	}
	if c.reason != "" {
		return nil, c.reason
	}
	rest = c.p[length:]
	c.p = c.p[:length:length]

	*r = Record{Attributes: c.int8("attributes"), TimestampDelta: c.varlong("timestamp delta")}
	delta := c.varint("offset delta")
	r.Index, r.Encoded = int32(delta), p[:len(p)-len(rest)]
	if c.reason == "" && (delta < low || delta > high) {
		c.fail("offset delta", "out of order")
	}
	r.Key = c.nullable("key")
	r.Value = c.nullable("value")
	r.HeaderCount = c.count("header count")
	r.headers = c.p
	for i := 0; i < r.HeaderCount && c.reason == ""; i++ {
		c.bytes("header key")
		c.nullable("header value")
	}
	if c.reason == "" && len(c.p) > 0 {
		c.fail("record", "longer than its fields")
	}
	return rest, c.reason
}
