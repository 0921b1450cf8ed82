package main

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzSeeds feeds ranges of seeds.
func FuzzSeeds(f *testing.F) {
	for _, s := range []string{"7", "1-10000", "2-1", "-1", "18446744073709551615"} {
		f.Add([]byte(s))
	}
	type seeds struct{ from, to uint64 }
	ranges := fuzz.Decoder[seeds]{
		Decode: func(p []byte) (seeds, error) { from, to, err := seedRange(string(p)); return seeds{from, to}, err },
		Encode: func(s seeds) []byte { return fmt.Appendf(nil, "%d-%d", s.from, s.to) },
		Same:   func(s, again seeds) bool { return s == again },
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		if s, ok := ranges.Judge(t, p); ok && s.from > s.to {
			t.Fatalf("%q is %+v", p, s)
		}
	})
}

// FuzzArguments feeds what other flags are given: times, sizes, offsets and pairs are taken, or are a mistake of the user. Each parser
// has to keep to the law by itself: a command hands an argument to one of them.
func FuzzArguments(f *testing.F) {
	for _, s := range []string{"15m", "2026-01-02T03:04:05", "16KiB", "end", "-5", "retention.ms=7", "=", "9e99 EB", "NaN"} {
		f.Add(s)
	}
	now := time.Unix(1_700_000_000, 0)
	parsers := map[string]func(text string) (sound bool, err error){
		"a time":    func(text string) (bool, error) { t, err := parseTime(text, now); return !t.IsZero(), err },
		"an offset": func(text string) (bool, error) { n, err := parseBefore(text); return n >= -1, err },
		"a size": func(text string) (bool, error) {
			n, err := sizeFlag("size", text, 1, 1<<30)
			return n >= 1 && n <= 1<<30, err
		},
		"configurations": func(text string) (bool, error) { c, err := parseConfigs([]string{text}); return len(c) == 1, err },
	}
	f.Fuzz(func(t *testing.T, text string) {
		for name, parse := range parsers {
			var sound bool
			var err error
			fuzz.Memory{}.Judge(t, len(text), func() { sound, err = parse(text) })
			var coded *exitCode
			if err != nil && (!errors.As(err, &coded) || coded.code != exitUsage) {
				t.Fatalf("%q as %s: %v is no mistake of the user", text, name, err)
			}
			if err == nil && !sound {
				t.Fatalf("%q is taken as %s", text, name)
			}
		}
	})
}
