package wire

import (
	"encoding/binary"
	"errors"
	"iter"
)

// Errors reported by Reader.
var (
	ErrShort   = errors.New("wire: unexpected end of data")
	ErrVarint  = errors.New("wire: varint too long")
	ErrLength  = errors.New("wire: length runs past the end")
	ErrNull    = errors.New("wire: unexpected null")
	ErrBool    = errors.New("wire: bool is neither 0 nor 1")
	ErrTags    = errors.New("wire: tags out of order")
	ErrTrailer = errors.New("wire: trailing bytes")
)

// Reader decodes values from a byte slice. Errors are sticky: after the first, all reads return zero values.
type Reader struct {
	p   []byte
	err error
}

// NewReader returns a Reader for p. Byte slices that it returns alias p.
func NewReader(p []byte) *Reader { return &Reader{p: p} }

// Err returns the first error, if any.
func (r *Reader) Err() error { return r.err }

// Len returns the number of unread bytes, or 0 after an error.
func (r *Reader) Len() int { return len(r.p) }

// End returns the first error, or ErrTrailer if unread bytes remain.
func (r *Reader) End() error {
	if r.err == nil && len(r.p) > 0 {
		r.fail(ErrTrailer)
	}
	return r.err
}

// Fail sets the reader's error, unless it already has one. Decoders use it to reject a value.
func (r *Reader) Fail(err error) { r.fail(err) }

func (r *Reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.p = nil
}

// Raw reads n bytes, as a view of the input; nil after an error.
func (r *Reader) Raw(n int) []byte {
	if r.err != nil {
		return nil
	}
	if n < 0 || n > len(r.p) {
		r.fail(ErrShort)
		return nil
	}
	p := r.p[:n:n]
	r.p = r.p[n:]
	return p
}

// Int8 reads one byte.
func (r *Reader) Int8() int8 {
	if p := r.Raw(1); p != nil {
		return int8(p[0])
	}
	return 0
}

// Bool reads one byte that is 0 or 1.
func (r *Reader) Bool() bool {
	b := r.Int8()
	if b != 0 && b != 1 {
		r.fail(ErrBool)
	}
	return b == 1
}

// Uint16 reads two bytes.
func (r *Reader) Uint16() uint16 {
	if p := r.Raw(2); p != nil {
		return binary.BigEndian.Uint16(p)
	}
	return 0
}

// Int16 reads two bytes.
func (r *Reader) Int16() int16 { return int16(r.Uint16()) }

// Uint32 reads four bytes.
func (r *Reader) Uint32() uint32 {
	if p := r.Raw(4); p != nil {
		return binary.BigEndian.Uint32(p)
	}
	return 0
}

// Int32 reads four bytes.
func (r *Reader) Int32() int32 { return int32(r.Uint32()) }

// Int64 reads eight bytes.
func (r *Reader) Int64() int64 {
	if p := r.Raw(8); p != nil {
		return int64(binary.BigEndian.Uint64(p))
	}
	return 0
}

// UUID reads 16 bytes.
func (r *Reader) UUID() (id [16]byte) {
	copy(id[:], r.Raw(len(id)))
	return id
}

// Uvarint reads an unsigned varint of 32 bits.
func (r *Reader) Uvarint() uint32 { return uint32(r.varint(32)) }

// Varlong reads a zigzag varint of 64 bits.
func (r *Reader) Varlong() int64 {
	u := r.varint(64)
	return int64(u>>1) ^ -int64(u&1)
}

// varint reads an unsigned varint of at most width bits, in its shortest form.
func (r *Reader) varint(width int) uint64 {
	if r.err != nil {
		return 0
	}
	var v uint64
	for i, b := range r.p {
		shift := 7 * i
		if shift >= width || width-shift < 7 && b>>(width-shift) != 0 || b == 0 && i > 0 {
			r.fail(ErrVarint)
			return 0
		}
		v |= uint64(b&0x7f) << shift
		if b < 0x80 {
			r.p = r.p[i+1:]
			return v
		}
	}
	r.fail(ErrShort)
	return 0
}

// CompactBytes reads the bytes, as a view of the input. Null is an error.
func (r *Reader) CompactBytes() []byte {
	p, null := r.CompactNullableBytes()
	if null {
		r.fail(ErrNull)
	}
	return p
}

// CompactNullableBytes reads the bytes, as a view of the input, or null.
func (r *Reader) CompactNullableBytes() (p []byte, null bool) {
	n, null := r.length()
	return r.Raw(n), null
}

// CompactString reads a string. Null is an error.
func (r *Reader) CompactString() string { return string(r.CompactBytes()) }

// CompactNullableString reads a string or null.
func (r *Reader) CompactNullableString() (s string, null bool) {
	p, null := r.CompactNullableBytes()
	return string(p), null
}

// CompactArray reads an array length. size is the minimum encoded size of an element in bytes, and is used to reject
// impossible lengths. Null is an error.
func (r *Reader) CompactArray(size int) int {
	n, null := r.CompactNullableArray(size)
	if null {
		r.fail(ErrNull)
	}
	return n
}

// CompactNullableArray is like CompactArray, but allows null.
func (r *Reader) CompactNullableArray(size int) (n int, null bool) {
	n, null = r.length()
	if n > len(r.p)/max(size, 1) {
		r.fail(ErrLength)
		return 0, false
	}
	return n, null
}

// length reads a compact length and checks it against the remaining input. On error it returns (0, false).
func (r *Reader) length() (n int, null bool) {
	u := r.Uvarint()
	if r.err != nil || u == 0 {
		return 0, r.err == nil
	}
	if int64(u)-1 > int64(len(r.p)) {
		r.fail(ErrLength)
		return 0, false
	}
	return int(u) - 1, false
}

// SkipTags reads and discards the tagged fields.
func (r *Reader) SkipTags() {
	r.Tags()(func(uint32, *Reader) bool { return true })
}

// Tags yields each tagged field with a reader for its content. The caller may ignore unknown tags. An error in a
// field's reader propagates to r.
func (r *Reader) Tags() iter.Seq2[uint32, *Reader] {
	return func(yield func(uint32, *Reader) bool) {
		wanted := true
		last := int64(-1)
		for n := r.Uvarint(); n > 0 && r.err == nil; n-- {
			tag := r.Uvarint()
			size := r.Uvarint()
			if r.err == nil && int64(tag) <= last {
				r.fail(ErrTags)
			}
			if r.err == nil && int64(size) > int64(len(r.p)) {
				r.fail(ErrLength)
			}
			field := Reader{p: r.Raw(int(size))}
			if r.err != nil {
				return
			}
			last = int64(tag)
			wanted = wanted && yield(tag, &field)
			if field.err != nil {
				r.fail(field.err)
			}
		}
	}
}
