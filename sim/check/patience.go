package check

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// patience judges that requests wait as long as they said (O34): a fetch that gets nothing, and a produce that is said to have timed
// out, are answered when their time is over, by a clock that does not jump.
type patience struct {
	now     event.Time                     // of the event that is being applied, by the broker's monotonic clock
	arrived map[event.RequestID]event.Time // when each request came; only looked up
}

// applied notes the time, and when a request comes.
func (p *patience) applied(ev *event.Event) {
	p.now = ev.Now
	if ev.Kind != event.KindRequest {
		return
	}
	if p.arrived == nil {
		p.arrived = map[event.RequestID]event.Time{}
	}
	p.arrived[ev.RequestID] = ev.Now
}

// replied judges an answer that says that the time of its request is over.
func (p *patience) replied(t event.RequestID, request, reply event.Body) finding {
	came := p.arrived[t]
	delete(p.arrived, t)
	wait, over := int32(0), false
	switch asked := request.(type) {
	case *event.Fetch:
		wait, over = asked.MaxWaitMs, gotNothing(asked, reply)
	case *event.Produce:
		wait, over = asked.TimeoutMs, timedOut(reply)
	}
	if waited := p.now - came; over && waited < event.Time(wait)*event.Millisecond {
		return finding{"O34", fmt.Sprintf("a request that waits for %d ms is told after %d us that this is over",
			wait, waited/event.Microsecond)}
	}
	return finding{}
}

// gotNothing reports whether a fetch that wants something is answered without a record, and without an error that would say why.
// Each fetch of a run is about some partition, those of sessions too.
func gotNothing(asked *event.Fetch, reply event.Body) bool {
	answer, ok := reply.(*event.FetchReply)
	if !ok || answer.Code != event.CodeNone || asked.MinBytes <= 0 || asked.MaxBytes <= 0 {
		return false
	}
	for i := range answer.Partitions {
		if p := &answer.Partitions[i]; p.Code != event.CodeNone || p.Bytes() > 0 || p.Elsewhere {
			return false
		}
	}
	return true
}

// timedOut reports whether a batch is said to have waited for too long.
func timedOut(reply event.Body) bool {
	answer, ok := reply.(*event.ProduceReply)
	for i := 0; ok && i < len(answer.Partitions); i++ {
		if answer.Partitions[i].Code == event.CodeRequestTimedOut {
			return true
		}
	}
	return false
}
