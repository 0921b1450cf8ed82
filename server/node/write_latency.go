package node

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/metrics"
)

// writeTracker measures the latency of durable writes. Few are in flight at once, so a slice suffices.
type writeTracker struct {
	inFlight  []inFlightWrite
	unstarted int // trailing entries of inFlight added in this turn
}

type inFlightWrite struct {
	io     event.IOID
	target metrics.Target
	since  event.Time
}

// add tracks e if it is a durable write.
func (f *writeTracker) add(e *event.Effect) {
	if e.Op == event.OpWriteFile && e.Durable {
		f.inFlight = append(f.inFlight, inFlightWrite{io: e.IO, target: metrics.TargetOf(e.File.Kind)})
		f.unstarted++
	}
}

// markStarted timestamps the writes added in this turn, once they have been submitted to the disk.
func (f *writeTracker) markStarted(c clock) {
	if f.unstarted == 0 {
		return
	}
	now, _ := c.read()
	for i := len(f.inFlight) - f.unstarted; i < len(f.inFlight); i++ {
		f.inFlight[i].since = now
	}
	f.unstarted = 0
}

// complete records the latency of io, if it is tracked.
func (f *writeTracker) complete(io event.IOID, now event.Time, count *metrics.Worker) {
	for i := range f.inFlight {
		if f.inFlight[i].io != io {
			continue
		}
		count.RecordFlush(f.inFlight[i].target, max(now-f.inFlight[i].since, 0))
		last := len(f.inFlight) - 1
		f.inFlight[i] = f.inFlight[last]
		f.inFlight = f.inFlight[:last]
		return
	}
}
