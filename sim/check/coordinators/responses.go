package coordinators

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

const (
	// maxResponseTime is how long a call may take apart from a rebalance. Its records may wait for an earlier write and
	// then for their own, each of which fails after 5 s.
	maxResponseTime = 12 * event.Second
	// maxTickGap is the most that one tick adds to a worker's running time. A worker that was paused needs several
	// steps to respond to the calls whose timeouts have passed meanwhile.
	maxTickGap = event.Second
)

// openCalls holds the calls of one worker's coordinators that have no result yet. The router sets no deadline on them,
// and a client that gives up hides a missing result by retrying on another connection.
type openCalls struct {
	running event.Time // advances with the worker's clock; see checkResponses
	calls   []openCall // oldest first
}

type openCall struct {
	key       callKey
	partition int32 // of the internal topic
	request   event.Rejectable
	since     event.Time // running time
}

func (c openCall) String() string { return fmt.Sprintf("%T %s", c.request, c.key.id) }

// openCalls returns the open calls of a worker.
func (p *process) openCalls(worker uint8) *openCalls {
	for len(p.open) <= int(worker) {
		p.open = append(p.open, openCalls{})
	}
	return &p.open[worker]
}

// track notes the call that ev brings to a coordinator, and the results among the effects of its step.
func (o *openCalls) track(ev *event.Event, effects []event.Effect) {
	if call, ok := ev.Body.(*event.CoordinatorCall); ok {
		o.calls = append(o.calls, openCall{
			key: callKey{ev.To, ev.RequestID, call.Index}, partition: call.Partition, request: call.Request,
			since: o.running,
		})
	}
	for i := range effects {
		result, ok := effects[i].Body.(*event.CoordinatorResult)
		if !ok {
			continue
		}
		key := callKey{ev.To, effects[i].RequestID, result.Index}
		if at := slices.IndexFunc(o.calls, func(c openCall) bool { return c.key == key }); at >= 0 {
			o.calls = slices.Delete(o.calls, at, at+1)
		}
	}
}

// checkCallsHeld checks that each open call of the runtime that has just stepped belongs to a partition that it serves
// (coordinator-response). Nothing else could still respond.
func (c *checker) checkCallsHeld(to event.Machine, runtime *coordinator.Runtime) {
	for _, call := range c.process.openCalls(to.Index).calls {
		if call.key.to == to && !isLoaded(runtime, call.partition) {
			c.failf(property.CoordinatorResponse, "%s has no response, and partition %d is not loaded",
				call.String(), call.partition)
		}
	}
}

func isLoaded(runtime *coordinator.Runtime, partition int32) bool {
	for p := range runtime.Loaded() {
		if p.TP().Partition == partition {
			return true
		}
	}
	return false
}

// checkResponses checks that no call of the worker is overdue (coordinator-response). elapsed is the time since the
// worker's previous tick. It counts only if the broker's disk is idle and all its workers run, because timeouts limit
// the waits for other brokers, and not those within the process.
func (c *checker) checkResponses(o *openCalls, elapsed event.Time) {
	if len(o.calls) == 0 || c.cl.WaitsForDisk(c.node) || c.cl.Now() < c.cl.PausedUntil(c.node) {
		return
	}
	o.running += min(elapsed, maxTickGap)

	c.cl.Count(property.CoordinatorResponse)
	oldest := &o.calls[0]
	limit := maxResponseTime + 2*millis(c.header.GroupSession())
	if waited := o.running - oldest.since; waited > limit {
		c.failf(property.CoordinatorResponse, "%s has had no response for %d ms, expected one within %d ms",
			oldest.String(), waited/event.Millisecond, limit/event.Millisecond)
	}
}
