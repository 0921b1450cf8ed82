package retained

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

const (
	testChunk  = 16 << 20
	testChunks = 8 // fill the threshold
)

// load is a steady rate of large batches, in percent of Threshold per Age, that fills density percent of the chunks.
type load struct{ rate, density int64 }

// run lets p see 100 checkpoints of l, and returns the percentage of the chunks that the last 50 have retained.
func (l load) run(p *Policy) (percent int64) {
	elapsed := min(p.Age*100/event.Time(l.rate), p.Age)
	bytes := min(p.Threshold*l.rate/100, p.Threshold)
	n := int(bytes / testChunk)
	for i := range 100 {
		deferring := p.ExpectsRetention()
		p.NoteLarge(bytes * l.density / 100)
		p.Measure(0, elapsed, bytes)
		if size := int64(n) * testChunk; deferring {
			chosen := p.Choose(n, size, size*l.density/100)
			percent += int64(chosen * (i / 50))
		}
	}
	return 100 * percent / int64(50*max(n, 1))
}

func newPolicy() *Policy {
	return &Policy{Threshold: testChunks * testChunk, Age: 10 * event.Second, Percent: 80}
}

func TestPolicy_HasNoCliffAndNoMemory(t *testing.T) {
	for rate := int64(10); rate <= 300; rate += 5 {
		for density := int64(51); density <= 100; density++ {
			l := load{rate, density}
			got := l.run(newPolicy())
			for _, neighbour := range []load{{rate + 5, density}, {rate, min(density+1, 100)}} {
				if other := neighbour.run(newPolicy()); other < got-1 || other > got+12 {
					t.Errorf("%d%% is retained at %+v and %d%% at %+v, want a small rise", got, l, other, neighbour)
				}
			}
			for _, earlier := range []load{{10, 30}, {1000, 99}} {
				p := newPolicy()
				earlier.run(p)
				if after := l.run(p); after < got-1 || after > got+1 {
					t.Errorf("at %+v, %d%% is retained after %+v, want %d%%", l, after, earlier, got)
				}
			}
			if wasted := got * (100 - density) / density; wasted > 25 {
				t.Errorf("at %+v, the chunks waste %d%% of the batches' size, want at most 25%%", l, wasted)
			}
			if rate >= 100 && density >= 80 && got < 99 || rate <= 50 && got > 0 {
				t.Errorf("at %+v, %d%% is retained, want all of a heavy, dense load and none of a light one", l, got)
			}
		}
	}
}

// Compaction can ask for a checkpoint just after another.
func TestPolicy_IgnoresAShortPeriod(t *testing.T) {
	p := newPolicy()
	load{800, 90}.run(p)
	p.Measure(0, event.Millisecond, 8192)
	if !p.ExpectsRetention() {
		t.Error("a period of 1 ms has ended the retention")
	}
	p.Measure(event.Millisecond, p.Age, 0)
	if p.ExpectsRetention() {
		t.Error("the retention continues after an idle period")
	}
}
