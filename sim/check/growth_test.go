package check

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/footprint"
)

func TestDailySizes_Check(t *testing.T) {
	const load = fault.AgedLoadDays
	for name, tt := range map[string]struct {
		kib  func(day int64) int64 // of one part, beside a megabyte of others
		want string
	}{
		"constant": {func(int64) int64 { return 50 }, ""},
		"noise":    {func(day int64) int64 { return 50 + day%2*20 }, ""},
		"a cache":  {func(day int64) int64 { return 100 - 64>>day }, ""},
		"a week":   {func(day int64) int64 { return max(0, min(day+1, 7, load+6-day)) }, ""},
		"reloaded": {func(day int64) int64 { return max(0, min(day-3*min(day/3, 1), load+6-day)) }, ""},
		"leak":     {func(day int64) int64 { return day }, "keeps growing"},
		"kept":     {func(day int64) int64 { return min(day, 7) }, "has not shrunk"},
		"one step": {func(day int64) int64 { return min(day/3, 1) * 500 }, "held only"},
	} {
		var sizes dailySizes
		got := ""
		for day := int64(0); day < fault.AgedDays && got == ""; day++ {
			sizes = append(sizes, footprint.Sizes{"part": tt.kib(day) << 10, "others": 1 << 20})
			got = sizes.checkParts(property.MemoryGrowth, "").Text + sizes.checkTotal(property.MemoryGrowth).Text
		}
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestCheckFilter(t *testing.T) {
	edit := metadata.New(event.UUID{1}).Edit()
	for word := range int32(maxFilterWords) {
		if err := edit.ApplySnapshotRecord(&metadata.RemovedIDsRecord{Word: word, Bits: 1}); err != nil {
			t.Fatal(err)
		}
	}
	filter := measureFilter(edit.Image())
	full := filter.Total() - filter[footprint.Spare]
	for _, tt := range []struct {
		bytes   int64
		removed int
		fails   bool
	}{{0, 0, false}, {full, 1_000_000, false}, {full, 1000, true}, {2 * full, 1_000_000, true}} {
		if got := checkFilter(0, tt.bytes, tt.removed); (got != violation{}) != tt.fails {
			t.Errorf("%d bytes after %d removals: got %+v", tt.bytes, tt.removed, got)
		}
	}
}
