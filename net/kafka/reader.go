package kafka

import (
	"encoding/binary"
	"errors"
)

// Errors for malformed messages.
var (
	errShort    = errors.New("message is truncated")
	errVarint   = errors.New("varint overflows its type")
	errNegative = errors.New("a length is negative where null is not allowed")
	errTagOrder = errors.New("tagged fields are not in ascending order")
)

// reader reads Kafka primitives without copying. After an error, rest is empty and all reads return zero, so callers
// need to check only once.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.rest = nil
}

// span reads n bytes. A negative n is an error.
func (r *reader) span(n int) []byte {
	if n < 0 || n > len(r.rest) {
		r.fail(errShort)
		return nil
	}
	p := r.rest[:n:n]
	r.rest = r.rest[n:]
	return p
}

func (r *reader) int16() int16 {
	if p := r.span(2); p != nil {
		return int16(binary.BigEndian.Uint16(p))
	}
	return 0
}

func (r *reader) int32() int32 {
	if p := r.span(4); p != nil {
		return int32(binary.BigEndian.Uint32(p))
	}
	return 0
}

func (r *reader) int64() int64 {
	if p := r.span(8); p != nil {
		return int64(binary.BigEndian.Uint64(p))
	}
	return 0
}

// uvarint reads an unsigned varint of at most 32 bits.
func (r *reader) uvarint() uint32 {
	if len(r.rest) > 0 && r.rest[0] < 0x80 { // fast path
		v := r.rest[0]
		r.rest = r.rest[1:]
		return uint32(v)
	}
	v, n := binary.Uvarint(r.rest)
	switch {
	case n == 0:
		r.fail(errShort)
		return 0
	case n < 0 || n > binary.MaxVarintLen32 || v > 1<<32-1:
		r.fail(errVarint)
		return 0
	}
	r.rest = r.rest[n:]
	return uint32(v)
}

// nullableShort reads a string with a two-byte length, returning nil for null.
func (r *reader) nullableShort() []byte {
	n := r.int16()
	if n == -1 {
		return nil
	}
	return r.span(int(n))
}

// tags reads a tag section (KIP-482) and returns the number of fields. It calls visit, if not nil, for each. Tags
// must be strictly ascending.
func (r *reader) tags(visit func(tag uint32, value []byte)) int {
	count := r.uvarint()
	if uint64(count)*2 > uint64(len(r.rest)) {
		r.fail(errShort)
		return 0
	}
	last := int64(-1)
	for range count {
		tag := r.uvarint()
		value := r.span(int(r.uvarint()))
		if r.err != nil {
			return 0
		}
		if int64(tag) <= last {
			r.fail(errTagOrder)
			return 0
		}
		last = int64(tag)
		if visit != nil {
			visit(tag, value)
		}
	}
	return int(count)
}
