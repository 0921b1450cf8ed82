package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A follower with a stalled disk fetches on after a large response, but not after a small one, and
// acknowledges nothing.
func TestFetcher_PipelinesLargeResponses(t *testing.T) {
	for _, large := range []bool{false, true} {
		c, leader, follower := newPair()
		size, want := 10, int64(1)
		if large {
			size, want = follower.set.cfg.MaxFrame/pipelineShare, 4
		}
		follower.stalled = true
		for seq := range uint64(4) {
			leader.append(batchOfSize(size))
			if seq > 0 {
				c.run(event.Millisecond)
			}
		}
		led := leader.p.replica
		if end := follower.p.Log().End(); end != want || led.HighWatermark() != 0 {
			t.Errorf("%d-byte records: follower at %d, high watermark %d, want %d and 0", size, end,
				led.HighWatermark(), want)
		}
		follower.stalled = false
		c.run(event.Millisecond)
		if led.HighWatermark() != 4 {
			t.Errorf("%d-byte records: high watermark %d after the flush, want 4", size, led.HighWatermark())
		}
	}
}
