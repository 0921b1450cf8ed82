package record

import (
	"errors"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
)

// FuzzParse fuzzes a sequence of batches, as stored in a segment.
func FuzzParse(f *testing.F) {
	f.Add([]byte(sample()))
	f.Add([]byte(LeaderChange(0, 1, 2, 3, nil, nil)))
	f.Add(append([]byte(sample()), sample()[:HeaderSize+5]...))
	framing := fuzz.Decoder[Batch]{
		Decode: func(p []byte) (Batch, error) { b, _, err := Parse(p); return b, err },
		Encode: func(b Batch) []byte { return b },
		Errors: []error{ErrShort, ErrLength},
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		for {
			b, ok := framing.Check(t, p)
			if !ok {
				return
			}
			if b.Size() != len(b) {
				t.Fatalf("%d bytes, size %d", len(b), b.Size())
			}
			code, _ := Validate(b)
			if code == event.CodeNone && Verify(b) != nil && b.BaseOffset() >= 0 && b.BaseOffset() <= MaxOffset {
				t.Fatal("batch passes Validate but fails Verify")
			}
			if Verify(b) == nil && b.ExtendChecksum(7) != ChecksumUpdate(7, b) {
				t.Fatal("checksum derived from the stored CRC differs from the computed one")
			}
			p = p[len(b):]
		}
	})
}

// FuzzWalk fuzzes the records of a batch.
func FuzzWalk(f *testing.F) {
	f.Add(sample().Records(), int32(2))
	f.Add(raw(0, 0, 0, 1, 1, 0), int32(1))
	f.Fuzz(func(t *testing.T, p []byte, count int32) {
		seen := int32(0)
		var err error
		fuzz.Memory{}.Check(t, len(p), func() {
			seen = 0
			err = Walk(p, count, func(r *Record) error {
				size := len(r.Key) + len(r.Value)
				for k, v := range r.Headers() {
					size += len(k) + len(v)
				}
				if r.Index != seen || size > len(p) || r.HeaderCount > len(p) {
					t.Fatalf("record %+v of %d bytes", r, len(p))
				}
				seen++
				return nil
			})
		})
		var malformed *MalformedError
		if err != nil && !errors.As(err, &malformed) {
			t.Fatalf("got %v, want a *MalformedError", err)
		}
		if err == nil && (seen != max(count, 0) || int64(seen)*minRecordSize > int64(len(p))) {
			t.Fatalf("%d records of %d in %d bytes", seen, count, len(p))
		}
	})
}
