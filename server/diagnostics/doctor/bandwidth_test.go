package doctor

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestDescribeBandwidth_ShowsTheSpeedsThatAreKnown(t *testing.T) {
	net := fstest.MapFS{"eth0/speed": {Data: []byte("10000\n")}, "eth1/speed": {Data: []byte("-1\n")}, "lo/mtu": {}}
	r := describeBandwidth("0", net)
	if want := "eth0 reports 10000 Mbit/s, or 1250000000 ("; r.Verdict != OK || !strings.Contains(r.Detail, want) {
		t.Errorf("got %+v, want ok with %q", r, want)
	}
	r = describeBandwidth("125000000", fstest.MapFS{})
	if want := "is 125000000; no interface reports"; !strings.Contains(r.Detail, want) {
		t.Errorf("got %+v, want %q", r, want)
	}
}
