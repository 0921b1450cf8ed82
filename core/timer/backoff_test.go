package timer

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestBackoff_DoublesUpToMaxAndRestartsAfterReset(t *testing.T) {
	for _, tc := range []struct {
		name    string
		backoff Backoff
		want    []event.Time
	}{
		{"max is a doubling of min", Backoff{Min: 3, Max: 12}, []event.Time{3, 6, 12, 12}},
		{"max is between doublings", Backoff{Min: 2, Max: 9}, []event.Time{2, 4, 8, 9, 9}},
		{"constant", Backoff{Min: 1, Max: 1}, []event.Time{1, 1, 1}},
		{"no overflow", Backoff{Min: 1 << 62, Max: event.Never}, []event.Time{1 << 62, event.Never, event.Never}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for range 2 {
				for i, want := range tc.want {
					peeked := tc.backoff.Peek()
					if got := tc.backoff.Next(); got != want || peeked != want {
						t.Fatalf("failure %d: Peek = %d, Next = %d, want %d", i+1, peeked, got, want)
					}
				}
				tc.backoff.Reset()
			}
		})
	}
}
