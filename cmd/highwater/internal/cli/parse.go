package cli

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// ParseSize parses the value of the flag name as a byte count from lo to hi inclusive. It fails with a usage error.
func ParseSize(name, text string, lo, hi uint64) (uint64, error) {
	n, err := humanize.ParseBytes(text)
	if err != nil {
		return 0, Usagef("--%s must be a number of bytes, such as 1024, 16KiB or 1MB, not %q", name, text)
	}
	if n < lo || n > hi {
		return 0, Usagef("--%s must be between %s and %s, not %q", name, humanize.IBytes(lo), humanize.IBytes(hi), text)
	}
	return n, nil
}

// ParseTime parses the value of the flag name as a timestamp, or as a duration before now such as "90s", "3h ago"
// or "1d12h". It fails with a usage error.
func ParseTime(name, text string, now time.Time) (time.Time, error) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02 15:04:05", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	duration := strings.TrimSuffix(text, " ago")
	if days, rest, ok := strings.Cut(duration, "d"); ok {
		if n, err := strconv.ParseUint(days, 10, 16); err == nil {
			now, duration = now.Add(-time.Duration(n)*24*time.Hour), cmp.Or(rest, "0")
		}
	}
	if d, err := time.ParseDuration(duration); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	return time.Time{}, Usagef("--%s must be start, end, an offset, a time or a duration, not %q", name, text)
}

// CheckGroupName returns a usage error if name cannot be a group ID.
func CheckGroupName(name string) error {
	if name == "" || len(name) > math.MaxInt16 {
		return Usagef("a group name must have 1 to %d bytes, not %d", math.MaxInt16, len(name))
	}
	return nil
}
