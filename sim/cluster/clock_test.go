package cluster

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

// At any drift rate, the clock never goes backwards and reaches a reading by the time simulatedTime predicts.
func TestClock_IsMonotonicUnderDrift(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var c clock
		now, last := event.Time(0), event.Time(0)
		c.start(now, 17)
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			if rapid.Bool().Draw(t, "drifts") {
				c.drift(now, rapid.Int64Range(-million, 10*million).Draw(t, "ppm"),
					event.Time(rapid.Int64Range(1, 1e10).Draw(t, "for")))
			}
			now += event.Time(rapid.Int64Range(0, 1e10).Draw(t, "later"))
			got := c.mono(now)
			if got < last {
				t.Fatalf("clock went backwards: got %d after %d", got, last)
			}
			last = got
			want := got + event.Time(rapid.Int64Range(0, 1e10).Draw(t, "wait"))
			at := c.simulatedTime(want)
			d := c
			if at < now || d.mono(at) < want {
				t.Fatalf("at %d: got reading %d, want at least %d", at, d.mono(at), want)
			}
		}
	})
}

func TestClock_ResumesAfterFreeze(t *testing.T) {
	var c clock
	trueMs := func(now event.Time) int64 { return 1000 + int64(now/event.Millisecond) }
	show := func(now event.Time) int64 { return c.wall(now, trueMs(now)) }
	c.freeze(5*event.Millisecond, trueMs(5*event.Millisecond), 10*event.Millisecond)
	for now, want := range map[event.Time]int64{5: 1005, 14: 1005} {
		if got := show(now * event.Millisecond); got != want {
			t.Errorf("at %d ms: got %d, want %d", now, got, want)
		}
	}
	if got := show(20 * event.Millisecond); got != 1010 {
		t.Errorf("after the freeze: got %d, want 1010", got)
	}
}
