package timer

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

// Compares Lanes with a linear search, under random durations and cancellations.
func TestLanes_MatchModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type value struct {
			at   event.Time
			key  uint64
			gone bool
		}
		var all []*value
		l := Lanes[*value]{Pending: func(x *value) bool { return !x.gone }}
		now := event.Time(0)
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			now += event.Time(rapid.IntRange(0, 5).Draw(t, "pass"))
			switch rapid.IntRange(0, 3).Draw(t, "what") {
			case 0, 1:
				wait := event.Time(rapid.IntRange(0, 20).Draw(t, "wait"))
				x := &value{at: now + wait - event.Time(rapid.IntRange(0, 2).Draw(t, "late"))}
				all = append(all, x)
				x.key = l.Set(x, wait, x.at)
			case 2:
				if len(all) > 0 {
					x := all[rapid.IntRange(0, len(all)-1).Draw(t, "index")]
					if !x.gone {
						l.Cancel(x.key)
					}
					x.gone = true
				}
			}
			next := event.Never
			for _, x := range all {
				if !x.gone {
					next = min(next, x.at)
				}
			}
			if got := l.Next(); got != next {
				t.Fatalf("next %d, want %d", got, next)
			}
			for x, ok := l.Pop(now); ok; x, ok = l.Pop(now) {
				if x.gone || x.at != next || x.at > now {
					t.Fatalf("popped %+v, want deadline %d at time %d", x, next, now)
				}
				x.gone = true
				next = event.Never
				for _, x := range all {
					if !x.gone {
						next = min(next, x.at)
					}
				}
			}
			if next <= now {
				t.Fatalf("deadline %d did not fire at %d", next, now)
			}
		}
	})
}

func TestLanes_NeverIsNoDeadline(t *testing.T) {
	l := Lanes[int]{Pending: func(int) bool { return true }}
	l.Set(1, 5, event.Never)
	if l.Next() != event.Never {
		t.Error("Set with event.Never scheduled a deadline")
	}
}

func BenchmarkLanes(b *testing.B) {
	b.ReportAllocs()
	open := make([]bool, 4096)
	l := Lanes[int]{Pending: func(i int) bool { return open[i] }}
	now := event.Time(0)
	for b.Loop() {
		now++
		i := int(now) % len(open)
		open[i] = true
		l.Set(i, 30*event.Second, now+30*event.Second)
		open[(i+len(open)/2)%len(open)] = false
		l.Next()
	}
}

func TestLanes_DropCompletedValuesBehindAPendingOne(t *testing.T) {
	l := Lanes[int]{Pending: func(v int) bool { return v == 0 }}
	for v := range 10_000 {
		l.Set(v, event.Second, event.Second+event.Time(v))
	}
	if n := len(l.lanes[0].list); n > 16 || l.Next() != event.Second {
		t.Errorf("the lane holds %d values with next deadline %d, want few and the first deadline", n, l.Next())
	}
}
