package replica

import "github.com/highwater-log/highwater/core/event"

// lagTracker records when the leader's log end passed each offset within the lag window, to determine how long a
// follower has been behind. Samples less than 1/16 of the window apart are merged. That bounds memory at any append
// rate, and overestimates lag by at most that interval.
type lagTracker struct{ samples []lagSample }

// lagSample records that the log end reached end at, or shortly after, time at.
type lagSample struct {
	at  event.Time
	end int64
}

// recordAppend records the current log end offset.
func (t *lagTracker) recordAppend(now event.Time, end int64, window event.Time) {
	if n := len(t.samples); n > 0 && now-t.samples[n-1].at < window/16 {
		t.samples[n-1].end = end
		return
	}
	// Keep only the latest sample older than the window: any follower behind it is already out of sync.
	old := 0
	for old+1 < len(t.samples) && now-t.samples[old+1].at > window {
		old++
	}
	t.samples = append(t.samples[:0], t.samples[old:]...)
	t.samples = append(t.samples, lagSample{at: now, end: end})
}

// behindSince returns when the log end first exceeded flushed, or Never if it has not.
func (t *lagTracker) behindSince(flushed int64) event.Time {
	for _, m := range t.samples {
		if m.end > flushed {
			return m.at
		}
	}
	return event.Never
}

// reset drops all samples but keeps the buffer.
func (t *lagTracker) reset() { t.samples = t.samples[:0] }
