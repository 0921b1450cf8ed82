package producer

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzLoad fuzzes the producer state stored in checkpoints.
func FuzzLoad(f *testing.F) {
	f.Add(encoded())
	f.Add(New(1).AppendTo(nil))
	state := fuzz.Decoder[*Table]{
		Decode: func(p []byte) (*Table, error) { t := New(1000); return t, t.Load(p) },
		Encode: func(t *Table) []byte { return t.AppendTo(nil) },
		Errors: []error{ErrState},
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		table, ok := state.Check(t, p)
		if !ok {
			return
		}
		if again := table.AppendTo(nil); !slices.Equal(again, p) && p[0] == codecVersion && table.TakeEvicted() == 0 {
			t.Fatalf("% x becomes % x", p, again)
		}
		b := newBatch(1, 0, 0, 1, 1<<40)
		table.Check(b)
		table.Apply(b)
		table.Expire(1, 0)
	})
}
