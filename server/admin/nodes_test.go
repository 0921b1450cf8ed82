package admin

import (
	"strings"
	"testing"
	"time"
)

func TestCheckClocks(t *testing.T) {
	const s = time.Second
	for name, tc := range map[string]struct {
		offsets []clockOffset
		want    string
	}{
		"all agree":                   {[]clockOffset{{1, 0, s}, {2, s, 2 * s}}, ""},
		"the caller's clock is wrong": {[]clockOffset{{1, 90 * s, 91 * s}, {2, 90 * s, 91 * s}}, ""},
		"one response is slow":        {[]clockOffset{{1, 0, 0}, {2, -20 * s, 20 * s}}, ""},
		"one is ahead": {[]clockOffset{{1, 0, s}, {2, 0, 0}, {3, 60 * s, 61 * s}},
			"node 3 is 1m0s ahead of that of node 2"},
		"one is behind": {[]clockOffset{{1, -8 * s, -7 * s}, {2, 0, s}}, "node 2 is 7s ahead of that of node 1"},
	} {
		c, got := &Cluster{}, ""
		c.checkClocks(tc.offsets)
		if len(c.Findings) > 0 {
			got = c.Findings[0].Reason
		}
		if !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
