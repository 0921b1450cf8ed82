package kafka

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/highwater-log/highwater/core/record"
)

// Record holds the fields of a record that the broker uses. It omits the key, value and headers.
type Record struct {
	OffsetDelta    int32
	TimestampDelta int64 // milliseconds
	NullKey        bool
}

// Records iterates over the records of a batch, decompressing through a fixed-size window. The record format is:
//
//	length attributes timestampDelta offsetDelta keyLength key valueLength value headers...   (zigzag varints)
//
// Source: Kafka's DefaultRecord; KIP-98.
type Records struct {
	data      []byte    // buffered and not yet parsed
	source    io.Reader // decompressor; nil for an uncompressed batch
	sourceErr error     // error from source; io.EOF at the normal end
	window    []byte
	budget    int // bytes that may still be decompressed
	// inflated counts the bytes read from source.
	inflated int

	count, next int32
	largest     int32 // bytes in the largest record so far
	left        int   // unread bytes of the current record
	err         error

	keep     bool // Next sets contents
	contents Contents
}

// recordError describes a malformed record. All other iteration errors come from decompression.
type recordError struct{ reason string }

// Error implements error.
func (e *recordError) Error() string { return "a record " + e.reason }

// Errors for malformed records.
var (
	errRecordEnd     = &recordError{"is truncated"}
	errRecordLength  = &recordError{"has a length that does not agree with its fields"}
	errRecordVarint  = &recordError{"has a malformed integer"}
	errRecordHeaders = &recordError{"has malformed headers"}
	errRecordRest    = &recordError{"should be the last, but bytes follow"}
)

// Records returns an iterator over b, whose header must already be validated. Any other use of the Codec invalidates
// the iterator.
func (c *Codec) Records(b record.Batch) *Records {
	r := &c.iter
	*r = Records{count: b.Count()}
	if b.Codec() == record.CodecNone {
		r.data = b.Records()
		return r
	}
	if c.window == nil {
		c.window = make([]byte, windowSize)
	}
	r.window = c.window
	r.budget = c.limits.maxInflated(len(b.Records()))
	r.source, r.err = c.open(b.Codec(), b.Records(), r.budget)
	return r
}

// Next returns the next record. ok is false at the end or on an error; see Err. Bytes after the last record are an
// error.
func (r *Records) Next() (rec Record, ok bool) {
	if r.err != nil {
		return rec, false
	}
	if r.next == r.count {
		r.finish()
		return rec, false
	}
	r.next++
	if !r.keep {
		if rec, ok := r.nextBuffered(); ok {
			return rec, true
		}
	}
	return r.nextStreamed()
}

// nextBuffered consumes the next record if it is valid and completely buffered, which nearly all are. Otherwise it
// consumes nothing, and nextStreamed decides. It is several times faster, because its state stays in registers.
func (r *Records) nextBuffered() (rec Record, ok bool) {
	length, at := shortVarint(r.data, 0)
	spare := len(r.data) - at - length
	// Near the end of the window, the decompressor may have an error that must be reported first.
	if length <= 0 || spare < 0 || r.source != nil && spare < binary.MaxVarintLen64 {
		return rec, false
	}
	p := r.data[:at+length]
	delta, at := shortVarint(p, at+1) // after the attributes
	offset, at := shortVarint(p, at)
	key, at := shortVarint(p, at)
	value, at := shortVarint(p, at+max(key, 0))
	headers, at := shortVarint(p, at+max(value, 0))
	ok = key >= -1 && value >= -1 && headers >= 0
	for ; ok && headers > 0; headers-- {
		var name, content int
		name, at = shortVarint(p, at)
		content, at = shortVarint(p, at+max(name, 0))
		at += max(content, 0)
		ok = name >= 0 && content >= -1 && at <= len(p)
	}
	if !ok || at != len(p) {
		return rec, false
	}
	r.data, r.largest = r.data[at:], max(r.largest, int32(length))
	return Record{OffsetDelta: int32(offset), TimestampDelta: int64(delta), NullKey: key == -1}, true
}

// shortVarint returns the zigzag varint at p[at:] and the index that follows it. If the varint is incomplete or has
// more than four bytes, next is beyond the end of p, so that all later calls fail too.
func shortVarint(p []byte, at int) (v, next int) {
	for shift := 0; uint(at) < uint(len(p)) && shift < 28; shift += 7 {
		b := int(p[at])
		at++
		v |= b & 0x7f << shift
		if b < 0x80 {
			return v>>1 ^ -(v & 1), at
		}
	}
	return 0, len(p) + 1
}

// nextStreamed reads the next record field by field, and reports what is wrong with an invalid one.
func (r *Records) nextStreamed() (rec Record, ok bool) {
	r.left = binary.MaxVarintLen64
	length := r.int32()
	if length < 0 {
		r.fail(errRecordLength)
	}
	if r.err == nil {
		r.left, r.largest = int(length), max(r.largest, length)
	}
	if r.keep && r.source != nil {
		r.bufferRecord()
	}
	r.skip(1) // attributes, unused
	rec.TimestampDelta = r.varint()
	rec.OffsetDelta = r.int32()
	fields, size := r.data, r.left
	rec.NullKey = r.skipField()
	r.skipField() // value
	headers := r.int32()
	headersAt := size - r.left
	if int(headers) < 0 || int(headers) > r.left/2 {
		r.fail(errRecordHeaders)
	}
	for i := int32(0); i < headers && r.err == nil; i++ {
		if null := r.skipField(); null {
			r.fail(errRecordHeaders)
		}
		r.skipField()
	}
	if r.left != 0 {
		r.fail(errRecordLength)
	}
	if r.keep && r.err == nil {
		r.contents.headers = fields[headersAt:size]
		r.contents.Key, fields = cutField(fields)
		r.contents.Value, _ = cutField(fields)
	}
	return rec, r.err == nil
}

// Index returns the zero-based index of the record that Next last returned or failed on.
func (r *Records) Index() int32 { return r.next - 1 }

// Err returns the error that ended the iteration, if any.
func (r *Records) Err() error { return r.err }

func (r *Records) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.left = 0
	r.data = nil
}

// finish checks that no data follows the last record, which also makes the decompressor verify its trailer.
func (r *Records) finish() {
	if len(r.data) == 0 && r.source != nil {
		r.fill(1)
	}
	if r.err == nil && len(r.data) > 0 {
		r.fail(errRecordRest)
	}
}

// fill buffers at least n bytes unless the source ends. A read error is deferred until the buffered bytes run out,
// because reused and new decompressors return different amounts per read.
func (r *Records) fill(n int) {
	if r.source == nil || r.err != nil {
		return
	}
	if r.sourceErr != nil { // nothing more will arrive, so the current record stays in place
		if len(r.data) < n && !errors.Is(r.sourceErr, io.EOF) {
			r.fail(r.sourceErr)
		}
		return
	}
	have := copy(r.window, r.data)
	for idle := 0; have < n && r.sourceErr == nil; idle++ {
		got, err := r.source.Read(r.window[have:])
		r.inflated += got
		if got > r.budget {
			got, err = r.budget, errInflated
		}
		if got > 0 {
			idle = 0
		}
		if err == nil && idle > 100 {
			err = io.ErrNoProgress
		}
		have += got
		r.budget -= got
		r.sourceErr = err
	}
	if have < n && !errors.Is(r.sourceErr, io.EOF) {
		r.fail(r.sourceErr)
		return
	}
	r.data = r.window[:have]
}

// varint reads a zigzag varint of at most 64 bits.
func (r *Records) varint() int64 {
	if len(r.data) < binary.MaxVarintLen64 {
		r.fill(binary.MaxVarintLen64)
	}
	v, n := binary.Varint(r.data)
	switch {
	case r.err != nil:
		return 0
	case n == 0:
		r.fail(errRecordEnd)
		return 0
	case n < 0:
		r.fail(errRecordVarint)
		return 0
	case n > r.left:
		r.fail(errRecordLength)
		return 0
	}
	r.data = r.data[n:]
	r.left -= n
	return v
}

// int32 reads a zigzag varint of at most 32 bits.
func (r *Records) int32() int32 {
	before := r.left
	v := r.varint()
	if before-r.left > binary.MaxVarintLen32 || v != int64(int32(v)) {
		r.fail(errRecordVarint)
		return 0
	}
	return int32(v)
}

// skipField skips length-prefixed bytes and reports whether they were null.
func (r *Records) skipField() (null bool) {
	n := r.int32()
	if n < -1 {
		r.fail(errRecordLength)
		return false
	}
	r.skip(int(max(n, 0)))
	return n == -1
}

// skip skips n bytes of the current record.
func (r *Records) skip(n int) {
	if n > r.left {
		r.fail(errRecordLength)
		return
	}
	r.left -= n
	for r.err == nil && n > len(r.data) {
		n -= len(r.data)
		r.data = nil
		r.fill(1)
		if r.err == nil && len(r.data) == 0 {
			r.fail(errRecordEnd)
		}
	}
	if r.err == nil {
		r.data = r.data[n:]
	}
}
