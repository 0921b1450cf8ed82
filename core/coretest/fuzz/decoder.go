package fuzz

import (
	"bytes"
	"errors"
	"slices"
)

// T is the subset of testing.TB that the checks use.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Decoder describes a decoder under test that produces values of type V.
type Decoder[V any] struct {
	Decode func(p []byte) (V, error)
	// Encode is the inverse of Decode. If nil, the round trip is not checked.
	Encode func(v V) []byte
	// Same compares a value with its round-tripped copy. If nil, only the encodings are compared.
	Same func(v, again V) bool
	// Errors, if not empty, lists the only errors that Decode may return or wrap.
	Errors []error
	// Memory limits the allocations of Decode.
	Memory Memory
}

// Check decodes p and fails t if that violates an invariant of this package. It returns the value and whether p was
// accepted.
func (d *Decoder[V]) Check(t T, p []byte) (v V, ok bool) {
	t.Helper()
	var err error
	d.Memory.Check(t, len(p), func() { v, err = d.Decode(p) })
	if err != nil {
		listed := slices.ContainsFunc(d.Errors, func(e error) bool { return errors.Is(err, e) })
		if err.Error() == "" || len(d.Errors) > 0 && !listed {
			t.Fatalf("Z-1: input %x was rejected with unexpected error %q", p, err)
		}
		return v, false
	}
	if d.Encode != nil {
		d.checkRoundTrip(t, p, v)
	}
	return v, true
}

// checkRoundTrip encodes and decodes v, which was decoded from p.
func (d *Decoder[V]) checkRoundTrip(t T, p []byte, v V) {
	t.Helper()
	q := d.Encode(v)
	w, err := d.Decode(q)
	if err != nil {
		t.Fatalf("Z-3: input %x re-encodes as %x, which is rejected: %v", p, q, err)
	}
	if r := d.Encode(w); !bytes.Equal(q, r) {
		t.Fatalf("Z-3: input %x re-encodes as %x, then as %x", p, q, r)
	}
	if d.Same != nil && !d.Same(v, w) {
		t.Fatalf("Z-3: input %x decodes to %+v, but to %+v after re-encoding as %x", p, v, w, q)
	}
}
