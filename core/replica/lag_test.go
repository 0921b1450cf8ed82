package replica

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

// Compared with the full append history, the tracker overestimates lag by at most 1/16 of the window.
func TestLagTracker_ErrorIsBounded(t *testing.T) {
	const window = 1600
	rapid.Check(t, func(t *rapid.T) {
		var tr lagTracker
		var history []lagSample
		now, end := event.Time(0), int64(0)
		for range rapid.IntRange(1, 200).Draw(t, "appends") {
			now += event.Time(rapid.IntRange(0, 150).Draw(t, "pause"))
			end += int64(rapid.IntRange(1, 3).Draw(t, "records"))
			tr.recordAppend(now, end, window)
			history = append(history, lagSample{now, end})
			if len(tr.samples) > 20 {
				t.Fatalf("got %d samples, want at most 20", len(tr.samples))
			}
			flushed := int64(rapid.IntRange(0, int(end)).Draw(t, "flushed"))
			want := event.Never
			for _, m := range history {
				if m.end > flushed {
					want = m.at
					break
				}
			}
			got := tr.behindSince(flushed)
			if got == want || want != event.Never && got <= want && want-got <= window/16 {
				continue
			}
			if want < now-window && got < now-window {
				continue // out of sync either way
			}
			t.Fatalf("flushed %d of %d at %d: behind since %d, want %d", flushed, end, now, got, want)
		}
	})
}

// A follower that never flushes the records of earlier epochs leaves the ISR, even if the new leader appends nothing.
func TestNextDeadline_CountsInheritedRecords(t *testing.T) {
	r := New(Config{Self: 1, Lag: event.Second}, log.New(log.Settings{}, 0), 0)
	nodes := []event.NodeID{1, 2}
	r.Assign(event.Second, event.Assignment{
		Leader: 1, Replicas: nodes, ISR: nodes, Limits: event.TopicLimits{MinInsyncReplicas: 1},
	}, 0)
	r.epochStart = 1
	r.peer(2).matched = true
	if got := r.NextDeadline(); got != 2*event.Second {
		t.Errorf("the follower falls out of sync at %d, want one lag after the election", got)
	}
}
