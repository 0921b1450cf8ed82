package cluster

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// dueMachine has a deadline that is due. A tick ends that, unless the machine spins.
type dueMachine struct{ spins, ticked bool }

func (m *dueMachine) Step(ev *event.Event, _ *event.Buf) {
	m.ticked = m.ticked || ev.Kind == event.KindTick
}

func (m *dueMachine) NextDeadline() event.Time {
	if m.ticked && !m.spins {
		return event.Never
	}
	return 0
}

// After a long pause, the tick of a worker waits behind all the messages that the other workers have sent meanwhile.
func TestWorker_BacklogIsNoBusyLoop(t *testing.T) {
	for spins, want := range map[bool]property.Name{false: "", true: property.BusyLoop} {
		cl := newTestCluster(1)
		cl.cfg.Turn, cl.cfg.CoalescedTicks = 1, false
		cl.Boot(0)
		w := cl.nodes[0].workers[0]
		w.machine = &dueMachine{spins: spins}
		for range 2 * maxEmptyTicks {
			w.push(event.Event{Kind: event.KindMessage})
		}
		for cl.Next() < event.Second && !cl.Failed() {
			cl.Step()
		}
		if got, text := cl.Failure(); got != want {
			t.Errorf("with spins=%t: got the violation %q (%s), want %q", spins, got, text, want)
		}
	}
}
