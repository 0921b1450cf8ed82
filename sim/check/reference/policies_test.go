package reference

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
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
		m := &Model{
			node:       &node{workers: []worker{{throttles: newThrottleModel()}}},
			partitions: map[event.TP]*partition{key.tp: {replicas: []*replicaModel{{states: []*state{s}}}}},
		}
		m.noteReceived(&event.Event{}, &event.ReplicaFetched{
			Partitions: []event.ReplicaResponse{{TP: key.tp, Records: [][]byte{record.Filler(0, 1, 0)}}},
		})
		s.isr = []event.NodeID{1}
		throttles := &m.node.workers[0].throttles
		throttles.chargeReceived(key, 1, bytesPerSecond, bytesPerSecond)

		if got := throttles.endOf(key, throttles.transfers); got != tt.want {
			t.Errorf("with the ISR %v at the arrival, the pause ends at %d, want %d", tt.isr, got, tt.want)
		}
	}
}

// Two fetchers of a follower are served at once. Neither delays the other, and both delay the next request.
func TestThrottleModel_CountsTheTransfersBeforeARequest(t *testing.T) {
	const bytesPerSecond = 1000
	key := copyKey{follower: 1}
	throttles := newThrottleModel()
	throttles.charge(key, 0, bytesPerSecond, bytesPerSecond)
	waiting := throttles.transfers
	throttles.charge(key, event.Second, bytesPerSecond, bytesPerSecond)
	throttles.charge(key, event.Second, bytesPerSecond, bytesPerSecond)

	if got := throttles.endOf(key, waiting); got != event.Second {
		t.Errorf("a request that was waiting may be served at %d, want %d", got, event.Second)
	}
	if got := throttles.endOf(key, throttles.transfers); got != 3*event.Second {
		t.Errorf("the next request may be served at %d, want %d", got, 3*event.Second)
	}
}
