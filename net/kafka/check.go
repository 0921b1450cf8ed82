package kafka

import (
	"errors"
	"fmt"
	"math"
)

// Decoding a request may use CostPerByte bytes of memory per body byte, plus CostFloor. A more expensive request is
// rejected before any allocation; only large numbers of unknown tagged fields come close. MaxElements limits the
// total number of array elements and unknown tags in a request.
const (
	CostPerByte = 64
	CostFloor   = 8 << 10
	MaxElements = 1 << 20
)

// MaxString is the protocol's maximum string length, in bytes. Flexible versions could encode more, but
// implementations do not support it.
const MaxString = math.MaxInt16

// Bytes that kmsg allocates for unknown tagged fields: a map per section and an entry per field.
const (
	costTagSection = 384
	costTag        = 96
	// costPointer is the overhead of a nullable string, in bytes.
	costPointer = 16
)

// Errors of Check.
var (
	errCount    = errors.New("array length exceeds the remaining bytes")
	errString   = errors.New("string exceeds the protocol limit of 32767 bytes")
	errElements = errors.New("too many elements in one request")
	errCost     = errors.New("decoding needs too much memory for a message of this size")
)

// Check validates a request body without allocating, so that kmsg can decode it safely. It checks every count and
// length against the remaining bytes, the order of tagged fields, and the memory needed for decoding. Like Kafka, it
// ignores trailing bytes.
func Check(h Header, body []byte) error {
	if err := check(schemaOf(h.Key), h, body); err != nil {
		return fmt.Errorf("request body: %w", err)
	}
	return nil
}

// CheckResponse is like Check, for the response to the inter-broker request h.
func CheckResponse(h Header, body []byte) error {
	if err := check(findSchema(responseSchemas[:], h.Key), h, body); err != nil {
		return fmt.Errorf("response body: %w", err)
	}
	return nil
}

// CountElements returns the number of array elements and unknown tags in a request frame, or 0 if it is invalid. An
// operation counts in proportion to its size.
func CountElements(frame []byte) int {
	h, body, err := ReadHeader(frame)
	if err != nil {
		return 0
	}
	w := newScanner(h, body)
	w.fields(schemaOf(h.Key), true)
	if w.err != nil {
		return 0
	}
	return MaxElements - w.elements
}

func check(layout []field, h Header, body []byte) error {
	w := newScanner(h, body)
	w.fields(layout, true)
	return w.err
}

// scanner reads a message body within a memory budget. Its recursion depth depends on the schema, never on the input.
type scanner struct {
	reader
	version  int16
	flexible bool
	budget   int // bytes of memory left
	elements int // array elements left
}

// fields scans a struct. If section is set, tagged fields follow it in flexible versions.
func (w *scanner) fields(fs []field, section bool) {
	for i := range fs {
		f := &fs[i]
		if !f.in(w.version) || f.isTagged() {
			continue
		}
		switch f.kind {
		case kindFixed:
			w.span(f.size)
		case kindString:
			w.charge(len(w.str(false)))
		case kindNullString:
			w.charge(costPointer + len(w.str(true)))
		case kindNullBytes:
			w.nullBytes()
		case kindBytes:
			w.span(w.length(false, true))
		case kindStruct:
			w.fields(f.elem, true)
		case kindNullStruct:
			if p := w.span(1); p != nil && int8(p[0]) != -1 {
				w.fields(f.elem, true)
			}
		case kindArray, kindNullArray:
			w.array(f)
		}
		if w.err != nil {
			return
		}
	}
	if section && w.flexible {
		w.tagSection(fs)
	}
}

// charge deducts n bytes from the memory budget.
func (w *scanner) charge(n int) {
	w.budget -= n
	if w.budget < 0 {
		w.fail(errCost)
	}
}

// count deducts n from the element budget.
func (w *scanner) count(n int) {
	w.elements -= n
	if w.elements < 0 {
		w.fail(errElements)
	}
}

// length reads a length or count: an unsigned varint of the value plus one in flexible versions, and otherwise an
// int32 if wide or an int16 if not. -1 means null, which is an error unless nullable.
func (w *scanner) length(nullable bool, wide bool) int {
	var n int
	switch {
	case w.flexible:
		n = int(w.uvarint()) - 1
	case wide:
		n = int(w.int32())
	default:
		n = int(w.int16())
	}
	if n < -1 || n == -1 && !nullable {
		w.fail(errNegative)
	}
	return n
}

// str reads a string of at most MaxString bytes.
func (w *scanner) str(nullable bool) []byte {
	n := max(w.length(nullable, false), 0)
	if n > MaxString {
		w.fail(errString)
		return nil
	}
	return w.span(n)
}

// nullBytes reads length-prefixed bytes, returning nil for null.
func (w *scanner) nullBytes() []byte {
	n := w.length(true, true)
	if n < 0 {
		return nil
	}
	return w.span(n)
}

func (w *scanner) array(f *field) {
	n := w.arrayLen(f.minElemSize(w.version, w.flexible), f.cost, f.kind == kindNullArray)
	for i := 0; i < n && w.err == nil; i++ {
		w.fields(f.elem, !f.flat)
	}
}

// arrayLen reads the length of an array whose elements each take at least minSize bytes on the wire and cost bytes in
// memory. It returns 0 for null, and fails if the remaining bytes cannot hold the elements.
func (w *scanner) arrayLen(minSize, cost int, nullable bool) int {
	n := max(w.length(nullable, true), 0)
	if n > len(w.rest)/max(minSize, 1) {
		w.fail(errCount)
		return 0
	}
	w.count(n)
	w.charge(n * cost)
	return n
}

// skipTags skips the tag section, if any, of a struct that defines no tagged fields.
func (w *scanner) skipTags() {
	if !w.flexible || w.err != nil {
		return
	}
	if n := w.tags(nil); n > 0 {
		w.chargeUnknown(n)
	}
}

// chargeUnknown charges the budgets for n unknown tagged fields of one struct.
func (w *scanner) chargeUnknown(n int) {
	w.charge(costTagSection + costTag*n)
	w.count(n)
}

// tagSection scans the tag section of a struct with fields fs.
func (w *scanner) tagSection(fs []field) {
	outer := w.reader
	unknown, payload := 0, 0
	tags := outer.tags(func(tag uint32, value []byte) {
		f := w.knownTag(fs, tag)
		if f == nil {
			unknown++
			payload += decodedPayload(tag, value)
			return
		}
		w.reader = reader{rest: value}
		if f.kind == kindTaggedString {
			w.charge(costPointer + len(w.str(true)))
		} else {
			w.fields(f.elem, len(f.elem) > 1)
		}
		if w.err != nil && outer.err == nil {
			outer.err = w.err
		}
	})
	w.reader = outer
	if tags > 0 && unknown > 0 {
		w.chargeUnknown(unknown)
		w.count(payload / payloadPerElement)
	}
}

// payloadPerElement is how many bytes in the generated codec count as one element. They decode to at most 256 bytes,
// which is what admission charges for an element.
const payloadPerElement = 8

// decodedPayload returns how many bytes of a tagged field the generated codec may decode.
func decodedPayload(tag uint32, value []byte) int {
	if tag == TagRestoredTopic || tag == tagOperation && len(value) <= MaxOperation {
		return len(value)
	}
	return 0
}

// knownTag returns the field in fs that has tag in this version, or nil.
func (w *scanner) knownTag(fs []field, tag uint32) *field {
	for i := range fs {
		if f := &fs[i]; f.isTagged() && f.tag == tag && f.in(w.version) {
			return f
		}
	}
	return nil
}

func newScanner(h Header, body []byte) scanner {
	return scanner{
		reader:   reader{rest: body},
		version:  h.Version,
		flexible: h.Flexible,
		budget:   CostPerByte*len(body) + CostFloor,
		elements: MaxElements,
	}
}
