package replica

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The leader appends a record every millisecond, and Config.Lag is 1,000 ms. A slow follower lags from 1,111 ms on.
func TestReplica_GraceOfALaggingFollower(t *testing.T) {
	const never = 8000
	prompt := delayedBy(0)
	slow := func(ms int64) int64 { return 1 + ms/10 }
	stopped := func(ms int64) int64 { return min(ms, 100) }
	for name, c := range map[string]struct {
		second, third func(ms int64) int64 // the followers' flushed offsets
		thirdWorked   func(ms int64) int64 // the time of its latest flush in any partition
		want          int64                // when the ISR shrinks
	}{
		"hangs":                     {prompt, stopped, stopped, 1100},
		"hangs beside a slow one":   {slow, stopped, stopped, 1100},
		"slow and can be spared":    {prompt, slow, prompt, 3100},
		"works in other partitions": {slow, stopped, prompt, 5100},
		"both are slow":             {slow, slow, prompt, never},
	} {
		r, log := newTestReplica()
		r.Assign(0, assignment(1, 1, 1), 7)
		ms := int64(0)
		for due := false; !due && ms < never; {
			ms++
			now := event.Time(ms) * event.Millisecond
			log.recs = append(log.recs, rec{epoch: 1})
			log.flushed = ms
			r.OnAppended(now)
			r.OnFollowerFetch(fetchAt(2, 1, 1, c.second(ms)))
			r.OnFollowerFetch(fetchAt(3, 1, 1, c.third(ms)))
			r.ObserveFollower(now, 2, now)
			r.ObserveFollower(now, 3, event.Time(c.thirdWorked(ms))*event.Millisecond)
			_, due = r.ProposeISRChange(now)
		}
		if ms < c.want-150 || ms > c.want+150 {
			t.Errorf("%s: the ISR stayed for %d ms, want about %d", name, ms, c.want)
		}
	}
}
