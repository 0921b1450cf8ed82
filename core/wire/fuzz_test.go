package wire

import (
	"errors"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzReader reads a sequence of primitives, arrays and tagged fields from arbitrary input.
func FuzzReader(f *testing.F) {
	f.Add([]byte{1, 2, 3, 'a', 'b', 1, 0, 1, 7})
	f.Fuzz(func(t *testing.T, p []byte) {
		r := new(Reader)
		fuzz.Memory{}.Check(t, len(p), func() {
			r = NewReader(p)
			for r.Len() > 0 && r.Err() == nil {
				before := r.Len()
				if n := r.CompactArray(2); n > before/2 {
					t.Fatalf("%d elements of two bytes in %d", n, before)
				}
				r.CompactNullableString()
				r.Varlong()
				for _, field := range r.Tags() {
					field.UUID()
				}
				if r.Err() == nil && r.Len() >= before {
					t.Fatal("nothing was consumed")
				}
			}
		})
		known := []error{ErrShort, ErrVarint, ErrLength, ErrNull, ErrBool, ErrTags, ErrTrailer}
		if err := r.End(); err != nil && !slices.ContainsFunc(known, func(k error) bool { return errors.Is(err, k) }) {
			t.Fatalf("%v is none of the package's errors", err)
		}
	})
}
