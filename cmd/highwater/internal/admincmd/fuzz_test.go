package admincmd

import (
	"errors"
	"testing"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzArguments checks that each flag parser returns a valid value or a usage error. The memory limit applies to each
// parser separately, because a command passes an argument to only one.
func FuzzArguments(f *testing.F) {
	for _, s := range []string{"15m", "2026-01-02T03:04:05", "16KiB", "end", "-5", "retention.ms=7", "=", "9e99 EB",
		"NaN"} {
		f.Add(s)
	}
	now := time.Unix(1_700_000_000, 0)
	parsers := map[string]func(text string) (valid bool, err error){
		"a time": func(text string) (bool, error) {
			t, err := cli.ParseTime("from", text, now)
			return !t.IsZero(), err
		},
		"an offset": func(text string) (bool, error) { n, err := parseBefore(text); return n >= -1, err },
		"a size": func(text string) (bool, error) {
			n, err := cli.ParseSize("size", text, 1, 1<<30)
			return n >= 1 && n <= 1<<30, err
		},
		"configurations": func(text string) (bool, error) {
			c, err := parseConfigs([]string{text})
			return len(c) == 1, err
		},
	}
	f.Fuzz(func(t *testing.T, text string) {
		for name, parse := range parsers {
			var valid bool
			var err error
			fuzz.Memory{}.Check(t, len(text), func() { valid, err = parse(text) })
			var coded *cli.CodedError
			if err != nil && (!errors.As(err, &coded) || coded.Code != cli.ExitUsage) {
				t.Fatalf("%q as %s: got %v, want a usage error", text, name, err)
			}
			if err == nil && !valid {
				t.Fatalf("%q was accepted as %s with an invalid result", text, name)
			}
		}
	})
}
