package log

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

// logWithTimestamps returns a log with one single-batch segment of size bytes per timestamp.
func logWithTimestamps(size int64, timestamps ...int64) *Log {
	l := New(Settings{SegmentBytes: size, IndexInterval: 1 << 20}, 0)
	for i, ts := range timestamps {
		if l.NeedsRoll(size, ts) {
			l.Roll()
		}
		l.Append(header(int64(i), int64(i)+1, size, 0, ts))
	}
	l.Flush(l.End())
	return l
}

func TestNeedsRoll_ByRecordTimestamps(t *testing.T) {
	l := New(Settings{SegmentBytes: 1000, SegmentMs: 50, IndexInterval: 1 << 20}, 0)
	if l.NeedsRoll(10, 1_000) {
		t.Error("an empty segment is rolled")
	}
	l.Append(header(0, 1, 10, 0, 1_000))
	l.Append(header(1, 2, 10, 0, 1_040)) // only the first batch determines the age
	for ts, want := range map[int64]bool{900: false, 1_050: false, 1_051: true, -1: false} {
		if got := l.NeedsRoll(10, ts); got != want {
			t.Errorf("NeedsRoll at timestamp %d = %v", ts, got)
		}
	}
	l, _, err := Decode(l.settings, l.AppendTo(nil))
	if err != nil || !l.NeedsRoll(10, 1_051) {
		t.Errorf("segment age was lost in encoding: %v", err)
	}
	l.SetSegments(1000, 0)
	if l.NeedsRoll(10, 1<<60) || !l.NeedsRoll(990, 0) {
		t.Error("without an age limit, want a roll by size only")
	}
}

func TestRetentionStart(t *testing.T) {
	const forever = -1
	for _, c := range []struct {
		name        string
		l           *Log
		bytes, ms   int64
		bound, wall int64
		want        int64
	}{
		{"no limits", logWithTimestamps(10, 1, 2, 3), forever, forever, 3, 1 << 50, 0},
		{"too old", logWithTimestamps(10, 1, 2, 30, 40), forever, 20, 4, 40, 2},
		{"the active one too", logWithTimestamps(10, 1, 2, 3), forever, 20, 3, 100, 3},
		{"old segment after a recent one", logWithTimestamps(10, 50, 1, 60), forever, 20, 3, 60, 0},
		{"not above the high watermark", logWithTimestamps(10, 1, 2, 3), forever, 20, 1, 100, 1},
		{"nothing committed", logWithTimestamps(30, 1, 2, 3), forever, 20, 0, 100, 0},
		{"exactly as old as allowed", logWithTimestamps(10, 80, 90), forever, 20, 2, 100, 0},
		{"too large", logWithTimestamps(10, 1, 2, 3, 4), 25, forever, 4, 1 << 50, 1},
		{"exactly as large as allowed", logWithTimestamps(10, 1, 2, 3, 4), 20, forever, 4, 1 << 50, 2},
		{"zero bytes", logWithTimestamps(10, 1, 2), 0, forever, 2, 1 << 50, 2},
		{"both limits", logWithTimestamps(10, 1, 90, 95), 20, 20, 3, 100, 1},
	} {
		got, more := c.l.RetentionStart(Retention{Bytes: c.bytes, Ms: c.ms}, c.bound, c.wall, 0)
		if got != c.want || more {
			t.Errorf("%s: got start %d, want %d", c.name, got, c.want)
		}
	}
}

// A segment with a future or missing timestamp expires once it has been idle for the retention time.
func TestRetentionStart_UnusableTimestamps(t *testing.T) {
	r := Retention{Bytes: -1, Ms: 100}
	for name, ts := range map[string]int64{"ahead": 1 << 60, "none": -1} {
		l := logWithTimestamps(10, ts, ts, ts)
		at := func(wall int64) int64 { start, _ := l.RetentionStart(r, l.End(), wall, millis(wall)); return start }
		if got := at(1_000); got != 0 {
			t.Fatalf("%s: expired on the first check", name)
		}
		at(1_100)
		var err error
		l, _, err = Decode(l.settings, l.AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
		if got := at(1_100); got != 0 {
			t.Errorf("%s: expired too early", name)
		}
		if got := at(1_101); got != 3 {
			t.Errorf("%s: %d segments expired after a checkpoint round trip, want all 3 together", name, got)
		}
		l = logWithTimestamps(10, ts)
		at(1_000)
		l.SetSegments(100, 0)
		l.Append(header(1, 2, 10, 0, ts))
		l.Flush(2)
		if got := at(1_101); got != 0 {
			t.Errorf("%s: an append did not reset the idle time", name)
		}
		l = logWithTimestamps(10, ts)
		for i, wall := range []int64{1 << 40, 0, 1 << 40, 1 << 50, 0} {
			if got, _ := l.RetentionStart(r, l.End(), wall, millis(int64(30*i))); got != int64(i/4) {
				t.Errorf("%s: got start %d after %d ms with a jumping clock, want %d", name, got, 30*i, i/4)
			}
		}
	}
}

// Retention deletes exactly the longest prefix of segments that are below the bound and over the size or age limit.
func TestRetentionStart_MatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		timestamps := rapid.SliceOfN(rapid.Int64Range(0, 100), 1, 50).Draw(t, "timestamps")
		l := logWithTimestamps(10, timestamps...)
		r := Retention{Bytes: rapid.Int64Range(-1, 300).Draw(t, "bytes"), Ms: rapid.Int64Range(-1, 60).Draw(t, "ms")}
		bound, wall := rapid.Int64Range(0, l.End()).Draw(t, "bound"), rapid.Int64Range(100, 120).Draw(t, "wall")
		var want []bool
		left := int64(len(timestamps)) * 10
		for i, ts := range timestamps {
			expires := int64(i) < bound && (r.Bytes >= 0 && left-10 >= r.Bytes || r.Ms >= 0 && wall-ts > r.Ms)
			want, left = append(want, expires), left-10
		}
		n := slices.Index(append(want, false), false)
		start, more := l.RetentionStart(r, bound, wall, millis(wall))
		if n < MaxExpiredSegments && (start != int64(n) || more) ||
			n >= MaxExpiredSegments && (start != MaxExpiredSegments || !more) {
			t.Fatalf("got start %d, more %v; want start %d", start, more, n)
		}
		l.Flush(l.End())
		if removed := l.AdvanceStart(start); len(removed) != min(int(start), len(timestamps)-1) {
			t.Fatalf("wrong number of segments removed (%d) for start %d", len(removed), start)
		}
	})
}

func TestDecode_RejectsOtherVersions(t *testing.T) {
	l := logWithTimestamps(10, 7, 8)
	p := l.AppendTo(nil)
	for _, version := range []byte{codecVersion - 1, compactedVersion + 1} {
		if _, _, err := Decode(l.settings, append([]byte{version}, p[1:]...)); err == nil {
			t.Errorf("accepted version %d", version)
		}
	}
}

// Records that replace truncated ones must not inherit their age, even if they end at the same offset.
func TestRetentionStart_IgnoresTheAgeOfTruncatedRecords(t *testing.T) {
	const noTimestamp = -1
	r := Retention{Bytes: -1, Ms: 100}
	l := logWithTimestamps(10, noTimestamp)
	l.RetentionStart(r, 0, 1_000, millis(1_000))
	l.Truncate(0, 0, 0)
	l.Append(header(0, 1, 10, 1, noTimestamp))

	if start, _ := l.RetentionStart(r, l.End(), 2_000, millis(2_000)); start != 0 {
		t.Error("the new record expired on the first check")
	}
	if start, _ := l.RetentionStart(r, l.End(), 2_101, millis(2_101)); start != 1 {
		t.Error("the new record did not expire after the retention time")
	}
}

func millis(ms int64) event.Time { return event.Time(ms) * event.Millisecond }
