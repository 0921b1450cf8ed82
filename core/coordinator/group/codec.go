package group

import (
	"fmt"

	"github.com/highwater-log/highwater/core/wire"
)

// fixedFields bounds the bytes of the numbers and length prefixes in a record, or in one member of it.
const fixedFields = 64

// decoder reads strings, bytes and arrays in either of Kafka's encodings. Null reads as empty.
type decoder struct {
	*wire.Reader
	flexible bool
}

func newDecoder(p []byte) decoder { return decoder{Reader: wire.NewReader(p)} }

// stringView reads a string without copying it.
func (d decoder) stringView() []byte {
	if d.flexible {
		p, _ := d.CompactNullableBytes()
		return p
	}
	return d.Raw(max(int(d.Int16()), 0))
}

func (d decoder) string() string { return string(d.stringView()) }

func (d decoder) bytes() []byte { return append([]byte(nil), d.Raw(d.count(1))...) }

// count reads the length of an array whose elements have at least size bytes.
func (d decoder) count(size int) int {
	if d.flexible {
		n, _ := d.CompactNullableArray(size)
		return n
	}
	n := max(int(d.Int32()), 0)
	if n > d.Len()/size {
		d.Fail(wire.ErrLength)
		return 0
	}
	return n
}

// version reads the version of a record value and selects its encoding.
func (d *decoder) version(firstFlexible, newest int16) int16 {
	v := d.Int16()
	if v < 0 || v > newest {
		d.Fail(fmt.Errorf("value version %d is not supported", v))
	}
	d.flexible = v >= firstFlexible
	return v
}

// endStruct skips the tagged fields that end a struct in a flexible version.
func (d decoder) endStruct() {
	if d.flexible {
		d.SkipTags()
	}
}

// The put functions write the encoding that precedes flexible versions.

func putString(w *wire.Writer, s string) {
	w.Int16(int16(len(s)))
	w.Raw([]byte(s))
}

func putNullable(w *wire.Writer, s string) {
	if s == "" {
		w.Int16(-1)
	} else {
		putString(w, s)
	}
}

func putBytes(w *wire.Writer, p []byte) {
	w.Int32(int32(len(p)))
	w.Raw(p)
}
