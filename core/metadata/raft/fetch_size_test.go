package raft

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestFetchSize_RecoversAfterOutage(t *testing.T) {
	const retry = 400 * event.Millisecond
	for roundTripMs, want := range map[event.Time]int{1: 6, 250: 12, 350: 30} {
		s := fetchSize{halvings: maxHalvings}
		responses := 0
		for ; s.halvings > 0 && responses <= want; responses++ {
			s.onResponse(roundTripMs*event.Millisecond, retry)
		}
		if responses != want {
			t.Errorf("round trip of %d ms: got %d halvings after %d responses, want full size after %d",
				roundTripMs, s.halvings, responses, want)
		}
	}
}
