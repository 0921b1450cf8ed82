package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// timeoutChecker checks that requests do not time out early (request-timeout). An empty fetch response or a produce
// timeout may be sent only after the requested time has elapsed on the monotonic clock.
type timeoutChecker struct {
	cl      *cluster.Cluster
	now     event.Time                     // the broker's monotonic time of the current event
	arrived map[event.RequestID]event.Time // never iterated
}

// onEvent tracks the current time and the arrival time of the requests that may wait.
func (p *timeoutChecker) onEvent(ev *event.Event) {
	p.now = ev.Now
	if ev.Kind != event.KindRequest {
		return
	}
	switch ev.Body.(type) {
	case *event.Fetch, *event.Produce:
		put(&p.arrived, ev.RequestID, ev.Now)
	}
}

// onReply checks the elapsed time if the response indicates a timeout.
func (p *timeoutChecker) onReply(t event.RequestID, request, reply event.Body) violation {
	arrivedAt := p.arrived[t]
	delete(p.arrived, t)
	wait, over := int32(0), false
	switch req := request.(type) {
	case *event.Fetch:
		wait, over = req.MaxWaitMs, isEmptyFetch(req, reply)
	case *event.Produce:
		wait, over = req.TimeoutMs, timedOut(req, reply)
	}
	if !over {
		return violation{}
	}
	p.cl.Count(property.RequestTimeout)
	if waited := p.now - arrivedAt; waited < event.Time(wait)*event.Millisecond {
		return violated(property.RequestTimeout,
			"request timed out early: expected a wait of at least %d ms, got a response after %d us", wait,
			waited/event.Microsecond)
	}
	return violation{}
}

// isEmptyFetch reports whether a fetch that requested data got no records, error or redirect. Every simulated fetch,
// including an incremental one, covers at least one partition. A fetch over its quota does not time out: as in Kafka,
// it gets an empty response at once, and the client waits.
func isEmptyFetch(req *event.Fetch, reply event.Body) bool {
	resp, ok := reply.(*event.FetchReply)
	if !ok || resp.Code != event.CodeNone || req.MinBytes <= 0 || req.MaxBytes <= 0 || req.Throttled {
		return false
	}
	for i := range resp.Partitions {
		if p := &resp.Partitions[i]; p.Code != event.CodeNone || p.Bytes() > 0 || p.HasPreferred || p.Diverging {
			return false
		}
	}
	return true
}

// timedOut reports whether any partition of a produce response has REQUEST_TIMED_OUT, although its batch had passed
// validation, which has a deadline of its own.
func timedOut(req *event.Produce, reply event.Body) bool {
	resp, ok := reply.(*event.ProduceReply)
	for i := 0; ok && i < len(resp.Partitions); i++ {
		if resp.Partitions[i].Code == event.CodeRequestTimedOut && req.Partitions[i].Rejected == event.CodeNone {
			return true
		}
	}
	return false
}
