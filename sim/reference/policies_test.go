package reference

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

// Broker 0 appends a batch outside the ISR. It may have received it before it left.
func TestChargeReceived_DependsOnTheISRAtTheArrival(t *testing.T) {
	const bytesPerSecond = 1000
	key := copyKey{tp: event.TP{Topic: event.UUID{2}}}
	for _, tt := range []struct {
		isr  []event.NodeID
		want event.Time
	}{
		{[]event.NodeID{0, 1}, 0},
		{[]event.NodeID{1}, event.Second},
	} {
		s := &state{isr: tt.isr}
		s.Log = &log.Log{}
		throttles := throttleModel{copies: map[copyKey]copyState{}, received: map[event.TP]arrival{}}
		m := &Model{
			node:       &node{workers: []worker{{throttles: throttles}}},
			partitions: map[event.TP]*partition{key.tp: {replicas: []replicaModel{{states: []*state{s}}}}},
		}
		m.noteReceived(&event.Event{},
			&event.ReplicaFetched{Partitions: []event.ReplicaResponse{{TP: key.tp, Records: [][]byte{{0}}}}})
		s.isr = []event.NodeID{1}
		m.chargeReceived(key, 0, bytesPerSecond, bytesPerSecond)

		if got := throttles.copies[key].until; got != tt.want {
			t.Errorf("with the ISR %v at the arrival, the pause ends at %d, want %d", tt.isr, got, tt.want)
		}
	}
}
