package node

import (
	"slices"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/server/metrics"
)

// Publish stats at most every 100 ms. Wake at least once a second, so that health checks can tell idle from stalled.
const (
	publishInterval  = 100 * event.Millisecond
	idleTurnInterval = event.Second
)

// loopStats collects and publishes an event loop's stats. Other goroutines may read only counters and cacheBytes.
type loopStats struct {
	worker      *broker.Worker // nil if the loop does not drive a worker
	counters    *metrics.Worker
	cacheBytes  atomic.Int64 // size of the read cache after the last turn
	unmonitored bool         // disables idle turns
	current     metrics.Snapshot
	stale       bool // the published stats predate the last turn
	publishedAt event.Time
	lastTurn    event.Time
	views       chan<- clusterView // to the cluster log; nil except in worker 0
	sentView    clusterView
}

// recordTurn records a finished turn, given its start time and event count.
func (p *loopStats) recordTurn(at event.Time, events int) {
	p.current.Turns++
	p.current.Events += uint64(events)
	p.lastTurn, p.stale = at, true
	p.counters.RecordTurn(at)
	if p.worker != nil {
		p.cacheBytes.Store(p.worker.CacheBytes())
	}
	if at-p.publishedAt >= publishInterval {
		p.publish(at)
	}
}

// publish publishes the current stats, unless a reader holds the previous ones.
func (p *loopStats) publish(at event.Time) {
	if p.worker != nil {
		known := p.current.DamageVersion()
		p.current.Stats = p.worker.Stats()
		if p.current.DamageVersion() != known ||
			slices.ContainsFunc(p.current.Damaged, lacksTopicName) {
			p.current.Damaged = p.worker.Damaged()
		}
		p.current.Startup = p.worker.Startup()
		p.sendView()
	}
	if p.counters.Publish(&p.current) {
		p.publishedAt, p.stale = at, false
	}
}

// sendView passes a changed view to the cluster log. If the log is behind, a later call tries again.
func (p *loopStats) sendView() {
	if v := viewOf(&p.current.Stats, p.current.Startup.Registered); p.views != nil && !v.equal(p.sentView) {
		select {
		case p.views <- v:
			p.sentView = v
		default:
		}
	}
}

// lacksTopicName reports whether damage was found before the shard learned the topic's name.
func lacksTopicName(w replication.DamagedRange) bool { return w.Name == "" }

// nextDeadline returns when an idle loop must turn to publish stats or show that it is alive.
func (p *loopStats) nextDeadline() event.Time {
	if p.unmonitored {
		return event.Never
	}
	if p.stale {
		return min(p.publishedAt+publishInterval, p.lastTurn+idleTurnInterval)
	}
	return p.lastTurn + idleTurnInterval
}
