package fetchsize

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestLimit_ShrinksAfterSlowFailures(t *testing.T) {
	for _, c := range []struct {
		smallest, want int32
		took           event.Time
	}{{10, 1000, event.Millisecond}, {10, 250, SlowFailure}, {600, 600, SlowFailure}, {2000, 1000, SlowFailure}} {
		l := New(c.smallest, 1000)
		l.OnFailure(c.took)
		if l.Bytes() != c.want {
			t.Errorf("%+v: got %d bytes", c, l.Bytes())
		}
	}
}

func TestLimit_RecoversAfterOutage(t *testing.T) {
	for roundTripMs, want := range map[event.Time]int{1: 6, 250: 12, 350: 30} {
		l := New(16<<10, 1<<20)
		for range 100 {
			l.OnOverdue()
		}
		responses := 0
		for ; l.IsReduced() && responses <= want; responses++ {
			l.OnResponse(roundTripMs*event.Millisecond, 400*event.Millisecond)
		}
		if responses != want {
			t.Errorf("round trip of %d ms: got %d bytes after %d responses, want the full size after %d",
				roundTripMs, l.Bytes(), responses, want)
		}
	}
}
