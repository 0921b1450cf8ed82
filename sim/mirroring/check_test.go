package mirroring

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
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

// After an unclean election, the leader's log may be empty and start inside a batch that it never had.
func TestCompare_BranchReachesTheStartOfItsLeader(t *testing.T) {
	l, branch := newHistory().log(event.TP{}), &ledger.Branch{}
	l.partition, l.starts[branch] = &ledger.Partition{Branches: []*ledger.Branch{branch}}, 2
	for end, want := range map[int64]property.Name{2: "", 3: property.MirrorPrefix} {
		got := &contents{start: end, end: end, stable: end}
		if checker, text := compare(got, l.branches(), false, false); checker != want {
			t.Errorf("an empty copy at offset %d: got %q (%s), want %q", end, checker, text, want)
		}
	}
}
