package check

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// The limits that docs/operating/fault-model.md states.
const (
	clockToleranceMs = 5000
	clockProbation   = 3600 * event.Second
)

// clockChecker compares the times by which brokers date and expire data with the true time (wrong-clock). The other
// checkers verify that each kind of data goes by those times.
type clockChecker struct {
	cluster.NopObserver
	cl   *cluster.Cluster
	node int
	// errors has the range of errors that the wall clock of each node has shown, and agreed the range that remains
	// without the one clock that is furthest ahead and the one that is furthest behind.
	errors    []errorRange
	agreed    errorRange
	processes []clockProcess // by node
	driftMs   int64          // the most that a monotonic clock has gained or lost in one process
}

// errorRange is a range of differences from the true time, in milliseconds.
type errorRange struct{ low, high int64 }

// clockProcess is what the checker knows of the clocks of one process.
type clockProcess struct {
	began, trueBegan event.Time
	offsetMs         int64 // of the wall clock from the monotonic clock
	steps            int   // of the wall clock, by more than a second
	stepMs           int64 // the last one
	beforeStepMs     int64 // offsetMs before it
	asked            map[uint64]event.Time
	slowestMs        int64 // the longest that another broker's clock has taken to arrive
	heard            bool  // One has arrived.
	relayed          int   // readings that are on their way from one worker to another
	// These are set when the process becomes ready, unless it is alone, or had not heard of another clock by then.
	hadPeers, hadHeard bool
	ready              bool
}

func attachClocks(r *run) cluster.Hooks {
	c := &clockChecker{processes: make([]clockProcess, r.header.NodeCount())}
	for range c.processes {
		c.errors = append(c.errors, errorRange{math.MaxInt64, math.MinInt64})
	}
	return cluster.Hooks{
		Observer: c, OnEvent: c.onEvent,
		OnEffect: func(cl *cluster.Cluster, node int, e *event.Effect) {
			if _, ok := e.Body.(*event.Introduce); ok && c.processes[node].asked != nil {
				c.processes[node].asked[e.RequestID.Seq] = cl.Now()
			}
			if _, ok := e.Body.(*event.PeerClocks); ok {
				c.processes[node].relayed++
			}
		},
		OnRecovered: func(cl *cluster.Cluster, node int) {
			p := &c.processes[node]
			p.ready, p.hadPeers, p.hadHeard = true, cl.Broker(node).Image().BrokerCount() > 1, p.heard
		},
		OnBoot: func(_ *cluster.Cluster, node int) { c.processes[node] = clockProcess{} },
	}
}

func (c *clockChecker) onEvent(cl *cluster.Cluster, node int, ev *event.Event) {
	c.cl, c.node = cl, node
	if e, errorMs := &c.errors[node], ev.Wall-cl.WallMs(); errorMs < e.low || errorMs > e.high {
		*e = errorRange{min(e.low, errorMs), max(e.high, errorMs)}
		c.agree()
	}

	p, offsetMs := &c.processes[node], ev.Wall-int64(ev.Now/event.Millisecond)
	if ev.Kind == event.KindStart { // A process starts its broker again after a reshard.
		*p = clockProcess{
			began: ev.Now, trueBegan: cl.Now(), offsetMs: offsetMs, asked: map[uint64]event.Time{},
			relayed: p.relayed, // A reading may be waiting for a worker that starts late.
		}
	}
	if stepMs := offsetMs - p.offsetMs; max(stepMs, -stepMs) > 1000 {
		p.steps, p.stepMs, p.beforeStepMs = p.steps+1, stepMs, p.offsetMs
	}
	p.offsetMs = offsetMs
	if _, ok := ev.Body.(*event.PeerClocks); ok {
		p.relayed--
	}
	if driftMs := int64((ev.Now - p.began - (cl.Now() - p.trueBegan)) / event.Millisecond); p.asked != nil {
		c.driftMs = max(c.driftMs, driftMs, -driftMs)
	}
	if at, ok := p.asked[ev.RequestID.Seq]; ok && ev.Kind == event.KindResponse {
		if ev.RequestID.Sender() == event.MetadataManager {
			delete(p.asked, ev.RequestID.Seq)
		}
		if _, answered := ev.Body.(*event.Introduced); answered {
			p.slowestMs = max(p.slowestMs, int64((cl.Now()-at)/event.Millisecond))
			// Before it has an image, a broker only asks which cluster the others are in.
			p.heard = p.heard || cl.Broker(node).Image() != nil && cl.Broker(node).Image().Offset() > 0
		}
	}
}

func (c *clockChecker) agree() {
	var lows, highs []int64
	for _, e := range c.errors {
		lows, highs = append(lows, e.low), append(highs, e.high)
	}
	slices.Sort(lows)
	slices.Sort(highs)
	if n := len(lows); n > 1 {
		c.agreed = errorRange{min(lows[1], 0), max(highs[n-2], 0)}
	}
}

// slackMs allows for the tolerance, for a reading that is not renewed because it is nearly the same, and for drift.
func (c *clockChecker) slackMs() int64 { return clockToleranceMs + 1010 + 2*c.driftMs }

// Stepped implements event.Observer.
func (c *clockChecker) Stepped(ev *event.Event, _ []event.Effect) {
	p, trueMs := &c.processes[c.node], c.cl.WallMs()
	if ev.Reached() > ev.Wall || ev.Date() < ev.Wall {
		c.failf(ev, "is beyond its own clock")
	}
	if p.steps == 1 && max(p.stepMs, -p.stepMs) > 2*clockToleranceMs && ev.Now-p.began < clockProbation {
		c.cl.Count(property.WrongClock)
		// A wall clock that stands still after the step leaves two ways to tell the time without that step.
		byWall, byMonotonic := ev.Wall-p.stepMs, int64(ev.Now/event.Millisecond)+p.beforeStepMs
		if ev.Reached() > max(byWall, byMonotonic)+c.slackMs() || ev.Date() < min(byWall, byMonotonic)-c.slackMs() {
			c.failf(ev, "follows a recent step of its clock")
		}
	}
	if !p.ready || !p.hadPeers {
		return
	}
	errorMs := ev.Wall - trueMs
	if errorMs > c.agreed.high+c.slackMs() && c.cl.Broker(c.node).Image().BrokerCount() > 1 {
		c.cl.Count(property.WrongClock)
		if ev.Reached()-trueMs > c.agreed.high+c.slackMs() {
			c.failf(ev, "expires data by a time that no other clock has reached")
		}
	}
	if earliest := c.agreed.low - c.slackMs() - p.slowestMs; errorMs < earliest && p.hadHeard && p.relayed == 0 &&
		c.cl.Broker(c.node).Image().BrokerCount() > 1 {
		c.cl.Count(property.WrongClock)
		if ev.Date()-trueMs < earliest {
			c.failf(ev, "dates data by a time that all other clocks have passed")
		}
	}
}

func (c *clockChecker) failf(ev *event.Event, text string) {
	c.cl.Failf(property.WrongClock, "broker %d %s: at the true time %d its clock reads %d, and it expires by %d and "+
		"dates by %d", c.node, text, c.cl.WallMs(), ev.Wall, ev.Reached(), ev.Date())
}
