package simtool

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/sim/sweep"
)

// FuzzSeeds checks that seed ranges round-trip and are never inverted.
func FuzzSeeds(f *testing.F) {
	for _, s := range []string{"7", "9,3,2-4", "1-10000", "2-1", "-1", "18446744073709551615"} {
		f.Add([]byte(s))
	}
	lists := fuzz.Decoder[sweep.List]{
		Decode: func(p []byte) (sweep.List, error) { return sweep.ParseList(string(p)) },
		Encode: func(l sweep.List) []byte { return []byte(l.String()) },
		Same:   slices.Equal[sweep.List],
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		l, _ := lists.Check(t, p)
		for i, r := range l {
			if r.From > r.To || i > 0 && r.From <= l[i-1].To {
				t.Fatalf("%q parsed as %v, which is not ascending", p, l)
			}
		}
	})
}
