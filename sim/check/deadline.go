package check

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// deadlineSlack covers late timers and the messages between the workers of a broker.
const deadlineSlack = 200 * event.Millisecond

// deadlineChecker checks that one process responds to requests by their timeout (request-deadline). Time counts while
// the process is ready and runs, whatever it waits for.
type deadlineChecker struct {
	ready   bool
	now     event.Time // the broker's monotonic clock at the last event
	counted event.Time
	open    []openRequest
}

type openRequest struct {
	id      event.RequestID
	request event.Request
	due     event.Time // in counted time
}

func attachDeadlines(r *run) cluster.Hooks {
	nodes := make([]deadlineChecker, r.header.NodeCount())
	return cluster.Hooks{
		OnBoot:      func(_ *cluster.Cluster, node int) { nodes[node] = deadlineChecker{} },
		OnRecovered: func(_ *cluster.Cluster, node int) { nodes[node].ready = true },
		OnEvent: func(cl *cluster.Cluster, node int, ev *event.Event) {
			c := &nodes[node]
			elapsed := ev.Now - c.now
			if len(c.open) > 0 && elapsed > 0 && c.ready && wasRunning(cl, node, elapsed) {
				cl.Count(property.RequestDeadline)
				report(cl, c.advance(node, elapsed))
			}
			c.onEvent(ev)
		},
		OnReply: func(_ *cluster.Cluster, node int, id event.RequestID, _, _ event.Body) { nodes[node].onReply(id) },
	}
}

// wasRunning reports whether a node was not paused in the time that has just elapsed. The factor of two allows for the
// drift of its clock.
func wasRunning(cl *cluster.Cluster, node int, elapsed event.Time) bool {
	return cl.Now()-2*elapsed > cl.PausedUntil(node)
}

// advance adds to the counted time, and returns a violation if a request is then overdue.
func (c *deadlineChecker) advance(node int, elapsed event.Time) violation {
	c.counted += elapsed
	for _, o := range c.open {
		if late := c.counted - o.due; late > deadlineSlack {
			c.onReply(o.id) // A run continues after a warning.
			return violated(property.RequestDeadline,
				"broker %d: %T %s has no response %d ms after its timeout of %d ms",
				node, o.request, o.id, late/event.Millisecond, o.request.Descriptor().Timeout/event.Millisecond)
		}
	}
	return violation{}
}

func (c *deadlineChecker) onEvent(ev *event.Event) {
	c.now = ev.Now
	switch {
	case ev.Kind == event.KindConnClosed:
		c.open = slices.DeleteFunc(c.open, func(o openRequest) bool { return o.id.Conn == ev.RequestID.Conn })
	case ev.Kind == event.KindRequest && ev.Client != nil:
		if req, ok := ev.Body.(event.Request); ok && hasDeadline(req) {
			c.open = append(c.open, openRequest{ev.RequestID, req, c.counted + req.Descriptor().Timeout})
		}
	}
}

func (c *deadlineChecker) onReply(id event.RequestID) {
	c.open = slices.DeleteFunc(c.open, func(o openRequest) bool { return o.id == id })
}

// hasDeadline reports whether the timeout of req covers all its waits.
func hasDeadline(req event.Request) bool {
	switch r := req.(type) {
	case *event.Produce:
		return r.Txn == nil // The verification by the transaction coordinator has timeouts of its own.
	case *event.DeleteRecords:
		return true
	}
	return req.Descriptor().Route == event.RouteController
}
