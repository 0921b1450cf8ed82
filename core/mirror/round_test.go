package mirror

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestDigest_SumsOfOtherOffsetsDiffer(t *testing.T) {
	seen := map[uint64][2]int{}
	for first := range 50 {
		for second := range 50 {
			sum := digest(event.UUID{1}, 0, first, "") + digest(event.UUID{1}, 1, second, "")
			if other, found := seen[sum]; found {
				t.Fatalf("the offsets %v and [%d %d] of two partitions have the same sum", other, first, second)
			}
			seen[sum] = [2]int{first, second}
		}
	}
}
