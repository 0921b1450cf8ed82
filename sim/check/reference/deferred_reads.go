package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// bulkReadWait is how long a read of history waits for its turn before the shard defers it.
const bulkReadWait = 500 * event.Millisecond

// deferredReads checks that history never starves. A shard may defer a read only while it delivers to other readers
// that have had to wait, at the least rate that history is promised: a quarter of the broker's flow unit in a second.
// Consumers at the end of the log get their records at once, so they explain no wait. No map is iterated in an order
// that matters.
type deferredReads struct {
	unit      int64
	busyUntil event.Time // when the records that the shard has returned would be sent at the least rate
	reads     map[readKey]*observedRead
	deferred  map[event.ConnID]bool // those that have ever been deferred, and may thus go ahead of others
	// unexplained counts the reads that were in progress when nothing else explained a deferral. One may have had its
	// turn, and still wait for the disk.
	unexplained int
}

type observedRead struct {
	arrived    event.Time
	due        event.Time // until when it may be deferred
	mayExplain bool       // it is counted in deferredReads.unexplained
}

func newDeferredReads() deferredReads {
	return deferredReads{reads: map[readKey]*observedRead{}, deferred: map[event.ConnID]bool{}}
}

// isDeferred reports whether a read has got no turn. One that has had its turn may defer some of its partitions.
func isDeferred(data *event.ShardData) bool {
	return data.Loading && slices.ContainsFunc(data.Results, func(r event.FetchPartitionReply) bool {
		return r.Deferred
	})
}

// checkDeferredReads follows one step of a shard.
func (m *Model) checkDeferredReads(ev *event.Event, effects []event.Effect) {
	d := &m.node.workers[m.worker].deferredReads
	if read, ok := ev.Body.(*event.ShardRead); ok && !read.Internal {
		d.unit = max(m.stepped.Shard(m.worker).FlowUnit(), 1)
		d.reads[readKey{ev.From, ev.RequestID}] = &observedRead{arrived: m.now, due: d.busyUntil}
	}
	for i := range effects {
		e := &effects[i]
		data, ok := e.Body.(*event.ShardData)
		key := readKey{e.Machine, e.RequestID}
		if !ok || d.reads[key] == nil {
			continue
		}
		r := d.reads[key]
		delete(d.reads, key)
		waited := m.now - r.arrived
		starved := d.onResult(m.now, r, e.RequestID.Conn, data)
		if starved {
			m.failf(property.FetchResponse, "shard %d defers a read of history after %d ms, although it has not "+
				"returned %d bytes a second to other readers that waited", m.worker, waited/event.Millisecond, d.unit/4)
		}
	}
}

// onResult accounts for the end of r, and reports whether a read has been deferred without a reason.
func (d *deferredReads) onResult(now event.Time, r *observedRead, conn event.ConnID, data *event.ShardData) bool {
	bytes := int64(0)
	for i := range data.Results {
		bytes += int64(data.Results[i].Bytes())
	}
	deferred := isDeferred(data) && now >= r.arrived+bulkReadWait
	switch {
	case deferred && bytes == 0:
	case now > r.arrived || d.deferred[conn]:
		// A turn counts as at least one unit, because the shard cannot know beforehand how much a read returns.
		d.busyUntil = max(d.busyUntil, now) + d.duration(max(bytes, d.unit))
		for _, other := range d.reads {
			other.due = max(other.due, now) + d.duration(max(bytes, d.unit))
			other.mayExplain = false
		}
		d.unexplained = 0
		r.mayExplain = false
	default: // It may have been history, but then no other read was waiting.
		d.busyUntil = max(d.busyUntil, now+d.duration(bytes))
	}
	d.deferred[conn] = d.deferred[conn] || data.Loading

	if r.mayExplain {
		d.unexplained--
		return d.unexplained == 0
	}
	if !deferred || bytes > 0 || r.arrived+bulkReadWait <= r.due || d.unexplained > 0 {
		return false
	}
	for _, other := range d.reads {
		other.mayExplain = true
	}
	d.unexplained = len(d.reads)
	return d.unexplained == 0
}

func (d *deferredReads) duration(bytes int64) event.Time {
	return event.Time(4*bytes) * event.Second / event.Time(d.unit)
}
