package mirror

import (
	"slices"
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
	p := &ledger.Partition{Branches: []*ledger.Branch{{Start: 2}}}
	for end, want := range map[int64]property.Name{2: "", 3: property.MirrorPrefix} {
		got := &contents{start: end, end: end, stable: end}
		if checker, text := compare(got, (history{}).branches(p), false, false); checker != want {
			t.Errorf("an empty copy at offset %d: got %q (%s), want %q", end, checker, text, want)
		}
	}
}

func TestPromotion_MayAbortOnlyReplacedTransactions(t *testing.T) {
	abort := func(offset, producer int64) entry { return entry{offset: offset, producer: producer, marker: true} }
	replaced := []entry{{producer: 1}, {offset: 1, producer: 2}, {offset: 2, producer: 3}, {offset: 3, producer: 4}}
	current := withGap([]entry{replaced[0]}, 3)
	for _, tc := range []struct {
		name  string
		added []entry
		end   int64
	}{
		{"replaced and deleted", []entry{abort(3, 2)}, 3},
		{"aborted twice", []entry{abort(3, 2), abort(4, 2)}, 5},
		{"committed", []entry{{offset: 3, producer: 2, marker: true, commit: true}}, 4},
		{"not replaced", []entry{abort(3, 1)}, 4},
		{"not deleted", []entry{abort(3, 4)}, 4},
		{"blocking a record", []entry{{offset: 3, producer: -1}, abort(4, 2)}, 5},
	} {
		got := &contents{start: 3, end: int64(3 + len(tc.added)), records: tc.added}
		if end := withoutPromotionAborts(got, [][]entry{current, replaced}).end; end != tc.end {
			t.Errorf("%s: the copied records end at offset %d, want %d", tc.name, end, tc.end)
		}
	}
}

// The copy has skipped offsets 1 and 2 with an abort marker and a filler, and has not deleted them.
func TestEndsWithAbortsOf_AcceptsOnlyOpenTransactions(t *testing.T) {
	abort := func(offset, producer int64) entry { return entry{offset: offset, producer: producer, marker: true} }
	history := []entry{{offset: 0, producer: 1}, {offset: 1, producer: 2}, abort(2, 2)}
	for _, tc := range []struct {
		name  string
		added []entry
		want  bool
	}{
		{"nothing", nil, false},
		{"abort of an open transaction", []entry{abort(3, 1)}, true},
		{"second abort", []entry{abort(3, 1), abort(4, 1)}, false},
		{"abort of an ended transaction", []entry{abort(3, 2)}, false},
		{"commit", []entry{{offset: 3, producer: 1, marker: true, commit: true}}, false},
		{"record", []entry{{offset: 3, producer: 1}}, false},
	} {
		records := slices.Concat(history, tc.added)
		if got := endsWithAbortsOf(&contents{end: int64(len(records)), records: records}, history); got != tc.want {
			t.Errorf("%s: got %t, want %t", tc.name, got, tc.want)
		}
	}
}

func TestCopiedPart_OmitsOnlyTheSkip(t *testing.T) {
	source := []entry{
		{producer: 1}, {offset: 1, producer: 1, marker: true, commit: true}, {offset: 2, producer: -1},
		{offset: 3, producer: -1},
	}
	r := &run{filled: map[event.TP]int64{{}: 3}}
	for key, want := range map[string]property.Name{"": "", "lost": property.MirrorPrefix} {
		got := &contents{end: 4, stable: 4, records: []entry{
			source[0], {offset: 1, producer: 1, marker: true}, {offset: 3, key: key, producer: -1},
		}}
		copied := r.copiedPart(got, event.TP{}, got.end)
		if checker, text := compare(copied, [][]entry{source}, false, false); checker != want {
			t.Errorf("with key %q after the skip: got %q (%s), want %q", key, checker, text, want)
		}
	}
}
