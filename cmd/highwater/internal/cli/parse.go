package cli

import (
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

// ParseTime parses a --from value that is a timestamp or a duration before now. It fails with a usage error.
func ParseTime(text string, now time.Time) (time.Time, error) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02 15:04:05", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	return time.Time{}, Usagef("--from must be start, end, an offset, a time or a duration, not %q", text)
}
