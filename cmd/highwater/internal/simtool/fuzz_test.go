package simtool

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzSeeds checks that seed ranges round-trip and are never inverted.
func FuzzSeeds(f *testing.F) {
	for _, s := range []string{"7", "1-10000", "2-1", "-1", "18446744073709551615"} {
		f.Add([]byte(s))
	}
	type seeds struct{ from, to uint64 }
	ranges := fuzz.Decoder[seeds]{
		Decode: func(p []byte) (seeds, error) {
			from, to, err := parseSeedRange(string(p))
			return seeds{from, to}, err
		},
		Encode: func(s seeds) []byte { return fmt.Appendf(nil, "%d-%d", s.from, s.to) },
		Same:   func(s, again seeds) bool { return s == again },
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		if s, ok := ranges.Check(t, p); ok && s.from > s.to {
			t.Fatalf("%q parsed as inverted range %+v", p, s)
		}
	})
}
