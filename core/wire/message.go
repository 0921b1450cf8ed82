package wire

import (
	"encoding/binary"
	"errors"
	"slices"
	"unsafe"
)

// Struct is a struct with numbered fields. cmd/wiregen generates its method from tags such as `wire:"1"`.
type Struct interface {
	// WireFields passes each field to c, in ascending order of their numbers.
	WireFields(c *Codec)
}

// Errors reported by Unmarshal, besides those of Reader.
var (
	ErrRange   = errors.New("wire: number out of range")
	ErrCost    = errors.New("wire: decoding needs too much memory for a message of this size")
	ErrDepth   = errors.New("wire: values are nested too deeply")
	ErrUnknown = errors.New("wire: unknown message")
)

// The lists and pointers of a message may take costPerByte bytes of memory for each byte of its encoding, plus
// costFloor. Marshal also writes the fields that are zero, so its output always stays within that limit.
const (
	costPerByte = 32
	costFloor   = 4 << 10
	maxDepth    = 16
)

// costCeiling limits that memory for a message of any size. The largest Kafka request that brokers forward needs less.
const costCeiling = 256 << 20

// Codec is the state of one call of Marshal or Unmarshal. Each function that takes a Codec and a pointer works in both
// directions, so an encoder and its decoder cannot disagree.
type Codec struct {
	decoding bool
	w        Writer
	r        Reader // It holds the rest of the innermost value.
	last     uint32 // This is the number of the last field that was read from that value.
	budget   int
	depth    int
}

// Marshal appends the encoding of s to dst. It does not modify s.
func Marshal(dst []byte, s Struct) []byte {
	c := &Codec{w: Writer{p: dst}}
	s.WireFields(c)
	return c.w.p
}

// Unmarshal decodes p into s, which should be zero. It skips unknown fields. The result does not point into p, and is
// incomplete after an error.
func Unmarshal(p []byte, s Struct) error {
	c := &Codec{decoding: true, r: Reader{p: p}, budget: min(costFloor+costPerByte*len(p), costCeiling)}
	c.fields(s)
	return c.r.err
}

// Struct writes the encoding of s as compact bytes.
func (w *Writer) Struct(s Struct) { w.CompactBytes(Marshal(nil, s)) }

// Struct reverses Writer.Struct.
func (r *Reader) Struct(s Struct) {
	if err := Unmarshal(r.CompactBytes(), s); err != nil {
		r.fail(err)
	}
}

func (c *Codec) fields(s Struct) {
	s.WireFields(c)
	for c.r.Len() > 0 {
		c.readNumber()
		c.readContent()
	}
}

// seek starts the field with the given number, and reports whether the encoding has it.
func (c *Codec) seek(number uint32) bool {
	if !c.decoding {
		c.w.Uvarint(number)
		return true
	}
	for c.r.Len() > 0 {
		if ahead := c.r; ahead.Uvarint() > number {
			return false
		}
		if c.readNumber() == number {
			return true
		}
		c.readContent()
	}
	return false
}

func (c *Codec) readNumber() uint32 {
	number := c.r.Uvarint()
	if number <= c.last {
		c.r.fail(ErrTags)
	}
	c.last = number
	return number
}

func (c *Codec) readContent() []byte { return c.r.Raw(int(c.r.Uvarint())) }

// sized handles the size of a value, and calls content for the rest. It does not decode empty content.
func (c *Codec) sized(content func()) {
	if c.decoding {
		c.readSized(content)
		return
	}
	at := len(c.w.p)
	c.w.Int8(0)
	content()
	if size := len(c.w.p) - at - 1; size < 0x80 {
		c.w.p[at] = byte(size)
	} else {
		c.w.p = slices.Replace(c.w.p, at, at+1, binary.AppendUvarint(nil, uint64(size))...)
	}
}

func (c *Codec) readSized(content func()) {
	inner := c.readContent()
	if c.depth == maxDepth {
		c.r.fail(ErrDepth)
	}
	if len(inner) == 0 || c.r.err != nil {
		return
	}
	rest, last := c.r.p, c.last
	c.r.p, c.last = inner, 0
	c.depth++
	content()
	c.depth--
	if c.r.End() == nil {
		c.r.p, c.last = rest, last
	}
}

// reserve reports whether the decoder may allocate n values of the given size.
func (c *Codec) reserve(n int, size uintptr) bool {
	c.budget -= n * int(size)
	if c.budget < 0 {
		c.r.fail(ErrCost)
	}
	return c.r.err == nil
}

// Field handles a field with one value. content is Int, Bool, String, Bytes, UUID or Nested.
func Field[T any](c *Codec, number uint32, v *T, content func(*Codec, *T)) {
	if c.seek(number) {
		c.sized(func() { content(c, v) })
	}
}

// Optional handles a pointer. The field is absent if the pointer is nil.
func Optional[T any](c *Codec, number uint32, v **T, content func(*Codec, *T)) {
	if !c.decoding && *v == nil || !c.seek(number) {
		return
	}
	if c.decoding && c.reserve(1, unsafe.Sizeof(**v)) {
		*v = new(T)
	}
	c.sized(func() { content(c, *v) })
}

// List handles a slice. A nil slice stays distinct from an empty one.
func List[S ~[]T, T any](c *Codec, number uint32, v *S, content func(*Codec, *T)) {
	if c.seek(number) {
		c.sized(func() { elements(c, v, content) })
	}
}

// Ints handles the content of a slice of integers that is an element of a List.
func Ints[T ~int32 | ~int64](c *Codec, v *[]T) { elements(c, v, Int) }

func elements[S ~[]T, T any](c *Codec, v *S, content func(*Codec, *T)) {
	if c.decoding {
		if n := c.r.CompactArray(1); c.reserve(n, unsafe.Sizeof((*v)[0])) {
			*v = make(S, n)
		}
	} else if *v != nil {
		c.w.CompactArray(len(*v))
	}
	for i := range *v {
		c.sized(func() { content(c, &(*v)[i]) })
	}
}

// Nested handles the content of a struct.
func Nested[T any, P interface {
	*T
	Struct
}](c *Codec, v *T) {
	c.fields(P(v))
}

// Named is a Struct whose encoding can state its type.
type Named interface {
	Struct
	// WireName returns the name of the type.
	WireName() string
}

// Union handles the content of an interface value, which must be nil or Named. create returns an empty value of the
// named type, or nil if there is no such type.
func Union[T any](c *Codec, v *T, create func(name string) Named) {
	if !c.decoding {
		if any(*v) != nil {
			named := any(*v).(Named)
			c.w.CompactString(named.WireName())
			c.fields(named)
		}
		return
	}
	named := create(c.r.CompactString())
	value, ok := named.(T)
	if !ok {
		c.r.fail(ErrUnknown)
		return
	}
	*v = value
	c.fields(named)
}

// Int handles the content of an integer.
func Int[T ~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64](c *Codec, v *T) {
	if c.decoding {
		n := c.r.Varlong()
		*v = T(n)
		if int64(*v) != n {
			c.r.fail(ErrRange)
		}
	} else if *v != 0 {
		c.w.Varlong(int64(*v))
	}
}

// Bool handles the content of a bool.
func Bool(c *Codec, v *bool) {
	if c.decoding {
		*v = c.r.Bool()
	} else if *v {
		c.w.Bool(true)
	}
}

// String handles the content of a string.
func String[T ~string](c *Codec, v *T) {
	if c.decoding {
		*v = T(c.r.Raw(c.r.Len()))
	} else {
		c.w.p = append(c.w.p, *v...)
	}
}

// Bytes handles the content of a byte slice. An empty slice is decoded as nil.
func Bytes[T ~[]byte](c *Codec, v *T) {
	if c.decoding {
		*v = slices.Clone(c.r.Raw(c.r.Len()))
	} else {
		c.w.Raw(*v)
	}
}

// UUID handles the content of an ID of 16 bytes.
func UUID[T ~[16]byte](c *Codec, v *T) {
	if c.decoding {
		*v = c.r.UUID()
	} else if *v != (T{}) {
		c.w.UUID(*v)
	}
}
