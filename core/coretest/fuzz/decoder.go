package fuzz

import (
	"bytes"
	"errors"
	"slices"
)

// T is what the law needs of a test.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Decoder is a decoder of values V, and what is known about it.
type Decoder[V any] struct {
	Decode func(p []byte) (V, error)
	// Encode is the way back. Nil where nobody encodes what is decoded.
	Encode func(v V) []byte
	// Same compares a value with what became of it on the way there and back. Nil where equal encodings say it all.
	Same func(v, again V) bool
	// Errors are those that callers tell apart: each refusal is one of them. None where callers do not.
	Errors []error
	// Memory is what decoding may take.
	Memory Memory
}

// Judge decodes p and fails t if that breaks a law of the package. ok says that p was not refused, and v is its value.
func (d *Decoder[V]) Judge(t T, p []byte) (v V, ok bool) {
	t.Helper()
	var err error
	d.Memory.Judge(t, len(p), func() { v, err = d.Decode(p) })
	if err != nil {
		if err.Error() == "" || len(d.Errors) > 0 && !slices.ContainsFunc(d.Errors, func(e error) bool { return errors.Is(err, e) }) {
			t.Fatalf("Z-1: %x is refused by %q, which no caller knows", p, err)
		}
		return v, false
	}
	if d.Encode != nil {
		d.again(t, p, v)
	}
	return v, true
}

// again goes from v, which p decodes to, there and back.
func (d *Decoder[V]) again(t T, p []byte, v V) {
	t.Helper()
	q := d.Encode(v)
	w, err := d.Decode(q)
	if err != nil {
		t.Fatalf("Z-3: %x decodes, is encoded as %x and then refused: %v", p, q, err)
	}
	if r := d.Encode(w); !bytes.Equal(q, r) {
		t.Fatalf("Z-3: %x decodes, is encoded as %x, and from there as %x", p, q, r)
	}
	if d.Same != nil && !d.Same(v, w) {
		t.Fatalf("Z-3: %x is %+v, and %+v once it was encoded as %x", p, v, w, q)
	}
}
