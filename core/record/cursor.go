package record

import "encoding/binary"

// cursor reads the fields of one record. After the first error, kept in reason, all reads return zero.
type cursor struct {
	p      []byte
	reason string
}

func (c *cursor) fail(field, what string) {
	if c.reason == "" {
		c.reason = field + " " + what
	}
	c.p = nil
}

func (c *cursor) int8(field string) int8 {
	if len(c.p) == 0 {
		c.fail(field, "is truncated")
		return 0
	}
	v := int8(c.p[0])
	c.p = c.p[1:]
	return v
}

// varlong reads a 64-bit zigzag varint of at most ten bytes. Like Kafka, it accepts non-minimal encodings.
func (c *cursor) varlong(field string) int64 {
	if len(c.p) > 0 && c.p[0] < 0x80 { // most are one byte
		u := c.p[0]
		c.p = c.p[1:]
		return int64(u>>1) ^ -int64(u&1)
	}
	v, n := binary.Varint(c.p)
	if n <= 0 {
		if n == 0 {
			c.fail(field, "is truncated")
		} else {
			c.fail(field, "overflows a varint")
		}
		return 0
	}
	c.p = c.p[n:]
	return v
}

// varint reads a 32-bit zigzag varint of at most five bytes.
func (c *cursor) varint(field string) int {
	before := len(c.p)
	v := c.varlong(field)
	if c.reason == "" && (before-len(c.p) > binary.MaxVarintLen32 || v != int64(int32(v))) {
		c.fail(field, "overflows a varint")
		return 0
	}
	return int(v)
}

// bytes reads a length-prefixed field without copying it.
func (c *cursor) bytes(field string) []byte {
	n := c.varint(field)
	if c.reason == "" && (n < 0 || n > len(c.p)) {
		c.fail(field, "runs past the record")
	}
	if c.reason != "" {
		return nil
	}
	p := c.p[:n:n]
	c.p = c.p[n:]
	return p
}

// nullable is like bytes, but returns nil for length -1.
func (c *cursor) nullable(field string) []byte {
	if len(c.p) > 0 && c.p[0] == 1 { // -1 in zigzag
		c.p = c.p[1:]
		return nil
	}
	return c.bytes(field)
}

// count reads the header count, and checks it against a minimum of two bytes per header.
func (c *cursor) count(field string) int {
	n := c.varint(field)
	if c.reason == "" && (n < 0 || n > len(c.p)/2) {
		c.fail(field, "runs past the record")
	}
	if c.reason != "" {
		return 0
	}
	return n
}
