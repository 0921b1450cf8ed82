package cli

import (
	"testing"
	"time"
)

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"90s":                  now.Add(-90 * time.Second),
		"3h ago":               now.Add(-3 * time.Hour),
		"2d":                   now.Add(-48 * time.Hour),
		"1d12h ago":            now.Add(-36 * time.Hour),
		"1h30m":                now.Add(-90 * time.Minute),
		"2026-11-20T10:00:00Z": time.Date(2026, 11, 20, 10, 0, 0, 0, time.UTC),
		"2026-11-20":           time.Date(2026, 11, 20, 0, 0, 0, 0, time.Local),
	} {
		if got, err := ParseTime("from", text, now); err != nil || !got.Equal(want) {
			t.Errorf("parseTime(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "yesterday", "-5m", "12:00", " ago", "d", "-1d", "1d-1h", "999999d"} {
		if got, err := ParseTime("from", text, now); err == nil {
			t.Errorf("parseTime(%q) = %v", text, got)
		}
	}
}
