package heal

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// pause is the return of a broker that was fenced, and has not restarted.
type pause struct {
	node  event.NodeID
	epoch int64
	at    event.Time
}

const (
	// A broker keeps pausing if it has done so excessPauses times more than its peers within pauseWindowFactor times
	// self.healing.slow.disk.timeout.ms.
	excessPauses, pauseWindowFactor = 3, 20
	// maxPauses is the number of pauses that are remembered of one broker.
	maxPauses = 16
)

// ObserveChange notes the pauses that have ended between two successive images. Observe would miss the short ones.
func (o *Outages) ObserveChange(now event.Time, before, after *metadata.Image) {
	for old := range before.Brokers() {
		if !old.Fenced {
			continue
		}
		if b := after.Broker(old.Node); b.IsActive() && b.Epoch == old.Epoch {
			o.addPause(after, pause{node: b.Node, epoch: b.Epoch, at: now})
		}
	}
}

// addPause appends p, and forgets the pauses of registrations that have ended.
func (o *Outages) addPause(im *metadata.Image, p pause) {
	o.pauses = slices.DeleteFunc(slices.Clone(o.pauses), func(q pause) bool {
		b := im.Broker(q.node)
		return b == nil || b.Epoch != q.epoch
	})
	if count, _ := o.countPauses(im.Broker(p.node), 0); count >= maxPauses {
		oldest := slices.IndexFunc(o.pauses, func(q pause) bool { return q.node == p.node })
		o.pauses = slices.Delete(o.pauses, oldest, oldest+1)
	}
	o.pauses = append(o.pauses, p)
}

// countPauses returns the number of b's pauses that have ended at since or later, and the end of the last.
func (o *Outages) countPauses(b *metadata.Broker, since event.Time) (count int, last event.Time) {
	for _, p := range o.pauses {
		if p.node == b.Node && p.epoch == b.Epoch && p.at >= since {
			count++
			last = p.at
		}
	}
	return count, last
}

// pauseSymptom compares the pauses of n with the median of the other nodes. A controller that pauses, or a network that
// fails as a whole, gets many brokers fenced at once.
func (v *Pass) pauseSymptom(n *node) symptom {
	window := pauseWindowFactor * v.slowTimeout()
	count, last := v.Outages.countPauses(n.broker, v.Now-window)
	if mutant.Enabled(mutant.PausesForgotten) {
		count = 0
	}
	if count < excessPauses {
		return symptom{}
	}
	var others []int
	for _, o := range v.nodes {
		if o == n || o.broker == nil || o.broker.ControllerOnly() != n.broker.ControllerOnly() {
			continue
		}
		pauses, _ := v.Outages.countPauses(o.broker, v.Now-window)
		if o.broker.Fenced { // It may be about to return from the same pause.
			pauses++
		}
		others = append(others, pauses)
	}
	slices.Sort(others)
	if len(others) == 0 || count < others[len(others)/2]+excessPauses {
		return symptom{}
	}
	return symptom{
		kind: event.WaitPausing, seenAt: last, lasting: true,
		detail: fmt.Sprintf("it has stopped responding %d times within %s", count, formatTime(window)),
	}
}
