package kafka

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
)

// RecordCheck returns CodeNone, or the error that a record causes for its batch. It must not retain the contents.
type RecordCheck func(*Contents) (code event.Code, reason string)

// Contents is the data of a well-formed record. A nil key or value is null.
type Contents struct {
	Key, Value []byte
	headers    []byte // without their count
}

// Header returns the value of the last header with the given key, or nil.
func (c *Contents) Header(key string) []byte {
	if len(c.headers) == 0 {
		return nil
	}
	return lastHeader(c.headers, key)
}

func lastHeader(rest []byte, key string) (value []byte) {
	for len(rest) > 0 {
		var k, v []byte
		k, rest = cutField(rest)
		v, rest = cutField(rest)
		if string(k) == key {
			value = v
		}
	}
	return value
}

// cutField splits off a length-prefixed field that has been validated.
func cutField(p []byte) (field, rest []byte) {
	length, n := binary.Varint(p)
	p = p[n:]
	if length < 0 {
		return nil, p
	}
	return p[:length], p[length:]
}

// bufferRecord makes the next record contiguous, with enough after it that parsing does not move the window. The window
// grows with the data that is decompressed, not with the length that the record claims.
func (r *Records) bufferRecord() {
	for need := r.left + binary.MaxVarintLen64; len(r.data) < need && r.sourceErr == nil && r.err == nil; {
		if len(r.data) == len(r.window) {
			r.window = make([]byte, min(need, 4*len(r.window)))
		}
		r.fill(min(need, len(r.window)))
	}
}
