package mirroring

import (
	"testing"

	"github.com/highwater-log/highwater/linearizability/property"
)

func TestCompare_AcceptsOnlyGapsThatSomeBranchExplains(t *testing.T) {
	value := func(offset int64, key string) entry { return entry{offset: offset, key: key, producer: -1} }
	current := []entry{value(0, "a"), value(1, "b")}
	got := &contents{end: 2, stable: 2, records: current[1:]}
	for lostKey, want := range map[string]property.Name{"a": "", "c": property.MirrorSkips} {
		earlier := []entry{value(0, "a"), value(1, "b"), value(2, lostKey)}
		if checker, text := compare(got, [][]entry{current, earlier}, true, false); checker != want {
			t.Errorf("after the loss of key %s: got %q (%s), want %q", lostKey, checker, text, want)
		}
	}
}
