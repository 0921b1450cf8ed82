package admincmd

import (
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/admin/groups"
)

func TestLagTrend(t *testing.T) {
	var earlier []lagSample
	for _, c := range []struct {
		second, lag, committed int64
		trend, remaining       string
	}{
		{0, 1000, 0, "unknown", "-"},
		{5, 1000, 0, "not committing", "-"},
		{10, 800, 200, "catching up", "40s"},
		{15, 850, 200, "catching up", "1m25s"}, // between two commits
		{45, 900, 300, "falling behind", "-"},
		{75, 900, 400, "steady", "-"},
		{80, 0, 1300, "caught up", "-"},
	} {
		s := newLagSample(time.Unix(c.second, 0), &groups.Description{
			Lag: groups.Lag{Offsets: &c.lag}, Partitions: []groups.Partition{{Committed: &c.committed}},
		})
		earlier = s.compare(earlier)
		if s.Trend != c.trend || age(s.Remaining) != c.remaining {
			t.Errorf("second %d: %s and %s, want %s and %s", c.second, s.Trend, age(s.Remaining), c.trend, c.remaining)
		}
	}
	if len(earlier) != 3 {
		t.Errorf("kept %d samples, want 3", len(earlier))
	}
}
