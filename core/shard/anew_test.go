package shard

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// beginAnew has a follower hear that its leader's log begins at 50, where its own has not come to, and looks for what it reports until the disk has
// done all that follows.
func beginAnew(t *testing.T) error {
	r := newRig(t)
	r.boot()
	a := r.assignment(1)
	a.Leader, a.LeaderAddress, a.LeaderBrokerEpoch, a.Replicas, a.ISR = 2, "two:1", 7, []event.NodeID{1, 2}, []event.NodeID{1, 2}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ShardAssign{Full: true, BrokerEpoch: r.broker, Assign: []event.Assignment{a}}})
	r.settle()
	r.wait(20 * event.Millisecond)
	seq, states := r.asked()
	if len(states) != 1 || states[0].Offset != 0 {
		return fmt.Errorf("a new follower says %+v", states)
	}
	r.step(event.Event{Kind: event.KindResponse, RequestID: event.RequestID{Seq: seq}, Body: &event.ReplicaFetched{BrokerEpoch: 7, Partitions: []event.ReplicaResponse{
		{TP: a.TP, Code: event.CodeOffsetOutOfRange, LeaderEpoch: a.LeaderEpoch, LastEpoch: -1, LogStart: 50, HighWatermark: 60},
	}}})
	r.wait(20 * event.Millisecond)
	if _, states = r.asked(); len(states) > 0 {
		return fmt.Errorf("it says %+v, and a power cut would take that back", states)
	}
	r.settle()
	r.wait(20 * event.Millisecond)
	if _, states = r.asked(); len(states) != 1 || states[0].LogStart != 50 || states[0].Flushed != 50 {
		return fmt.Errorf("it has begun anew, and says %+v", states)
	}
	return nil
}

// asked is the last question to another broker since the last call.
func (r *rig) asked() (seq uint64, states []event.ReplicaState) {
	for _, e := range r.take() {
		if m, ok := e.Body.(*event.ReplicaFetch); ok && e.Op == event.OpSendRequest {
			seq, states = e.RequestID.Seq, m.Partitions
		}
	}
	return seq, states
}

// A log that is begun anew is reported when it is durable that it was: before, a power cut brings the old one back.
func TestShard_ReportsWhatIsBegunAnewWhenThatIsDurable(t *testing.T) {
	if err := beginAnew(t); err != nil {
		t.Error(err)
	}
}
