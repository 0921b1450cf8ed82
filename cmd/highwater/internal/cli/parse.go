package cli

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/highwater-log/highwater/server/admin/groups"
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

// ParseTime parses the value of the flag name as a timestamp, as @MILLISECONDS since 1970, or as a duration before
// now such as "90s", "3h ago" or "1d12h". It fails with a usage error.
func ParseTime(name, text string, now time.Time) (time.Time, error) {
	if digits, ok := strings.CutPrefix(text, "@"); ok {
		// Other numbers are seconds, as date(1) takes them, or a smaller unit.
		if ms, err := strconv.ParseInt(digits, 10, 64); err == nil && (ms >= 0 && ms < 1e9 || ms >= 1e11 && ms < 1e13) {
			return time.UnixMilli(ms), nil
		}
		return time.Time{}, Usagef("--%s %q: @ must be followed by milliseconds since 1970, which have 13 digits",
			name, text)
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), time.Local); err == nil {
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
	return time.Time{}, Usagef("--%s must be a position that --help lists, such as the time 2006-01-02T15:04:05Z, "+
		"@MILLISECONDS or the duration 3h, not %q", name, text)
}

// PositionHelp describes the syntax of ParsePosition.
const PositionHelp = `POSITION is start, end, an OFFSET (relative to the end if negative), a TIME (2006-01-02T15:04:05Z,
2006-01-02 in local time, or @MILLISECONDS since 1970), or a duration before now, such as "3h ago" or 2d.
An offset outside a partition's log means the nearer end of that log, with a warning. One beyond the
end that looks like a time is refused.`

// ParsePosition parses the value of the flag name as a position in each partition. It fails with a usage error.
func ParsePosition(name, text string, now time.Time) (groups.Target, error) {
	switch text {
	case "start":
		return groups.Target{Offset: groups.Start}, nil
	case "end":
		return groups.Target{Offset: groups.End}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return groups.Target{Offset: n}, nil
	}
	t, err := ParseTime(name, text, now)
	return groups.Target{Time: &t}, err
}

// CheckGroupName returns a usage error if name cannot be a group ID.
func CheckGroupName(name string) error {
	if name == "" || len(name) > math.MaxInt16 {
		return Usagef("a group name must have 1 to %d bytes, not %d", math.MaxInt16, len(name))
	}
	return nil
}
