package node

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/server/metrics"
)

// A loop shows its cell's numbers so often at most, and turns so often at least: who watches it can tell rest from a stand.
const (
	showEvery = 100 * event.Millisecond
	beatEvery = event.Second
)

// pulse is what a loop shows of itself. All of it is the loop's, but for count.
type pulse struct {
	worker *broker.Worker // nil for a loop that has no numbers to show
	count  *metrics.Worker
	alone  bool // nobody watches: it need not beat
	now    metrics.Snapshot
	stale  bool // what others read is older than the last turn
	shown  event.Time
	beat   event.Time
}

// turned notes the end of a turn that began at the time at and had so many events.
func (p *pulse) turned(at event.Time, events int) {
	p.now.Turns++
	p.now.Events += uint64(events)
	p.beat, p.stale = at, true
	p.count.Turned(at)
	if at-p.shown >= showEvery {
		p.show(at)
	}
}

// show publishes the numbers as they are, unless somebody reads the last ones just now.
func (p *pulse) show(at event.Time) {
	if p.worker != nil {
		known := p.now.Wounds()
		if p.now.Stats = p.worker.Stats(); p.now.Wounds() != known || slices.ContainsFunc(p.now.Wounded, nameless) {
			p.now.Wounded = p.worker.Wounded()
		}
	}
	if p.count.Publish(&p.now) {
		p.shown, p.stale = at, false
	}
}

// nameless reports damage that was found before the shard heard which topic it is of.
func nameless(w shard.Wounded) bool { return w.Name == "" }

// due is when the loop must turn again though nothing happens.
func (p *pulse) due() event.Time {
	if p.alone {
		return event.Never
	}
	if p.stale {
		return min(p.shown+showEvery, p.beat+beatEvery)
	}
	return p.beat + beatEvery
}
