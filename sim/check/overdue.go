package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// auditInterval is the time between the audits of an aged run, and how long all hosts must have run before one.
const auditInterval = 15 * event.Second

// onAudit returns an OnStepped hook that calls audit now and then, when the brokers have had time for the work that a
// suspension has delayed.
func onAudit(audit func(cl *cluster.Cluster)) func(*cluster.Cluster, int) {
	var next event.Time
	return func(cl *cluster.Cluster, _ int) {
		if cl.Now() < next {
			return
		}
		for node := range cl.NodeCount() {
			next = max(next, cl.PausedUntil(node)+auditInterval)
		}
		if cl.Now() >= next {
			next = cl.Now() + auditInterval
			audit(cl)
		}
	}
}

// overdueTimers measures how long items exist, from the first audit that sees them. It forgets an item that an audit
// does not name. Its maps are never iterated.
type overdueTimers struct {
	now               event.Time
	previous, current map[any]overdueTimer
}

type overdueTimer struct {
	passed int        // waits that are over
	since  event.Time // start of the next
}

// begin starts an audit.
func (t *overdueTimers) begin(now event.Time) {
	t.now, t.previous, t.current = now, t.current, make(map[any]overdueTimer, len(t.current))
}

// isOverdue reports whether item has outlasted all waits, one after the other. A broker that is suspended when a wait
// ends begins the next one late, so each ends only with an audit before which the broker has had time to notice.
func (t *overdueTimers) isOverdue(item any, waits ...event.Time) bool {
	x, known := t.previous[item]
	switch {
	case !known:
		x = overdueTimer{since: t.now}
	case x.passed < len(waits) && t.now >= x.since+waits[x.passed]+auditInterval:
		x = overdueTimer{passed: x.passed + 1, since: t.now}
	}
	t.current[item] = x
	return x.passed == len(waits)
}
