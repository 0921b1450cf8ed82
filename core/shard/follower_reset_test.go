package shard

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
)

// checkFollowerReset tells an empty follower that its leader's log starts at 50, and checks the positions it reports
// before and after the resulting log reset is durable.
func checkFollowerReset(t *testing.T) error {
	r := newHarness(t)
	r.boot()
	a := r.assignment(1)
	a.Leader, a.LeaderAddress, a.LeaderBrokerEpoch, a.Replicas, a.ISR = 2, "two:1", 7, []event.NodeID{1, 2},
		[]event.NodeID{1, 2}
	r.step(event.Event{
		Kind: event.KindMessage, From: event.MetadataManager,
		Body: &event.ShardAssign{Full: true, BrokerEpoch: r.broker, Assign: []event.Assignment{a}},
	})
	r.drainIO()
	r.wait(20 * event.Millisecond)
	seq, states := r.takeLastFetch()
	if len(states) != 1 || states[0].Offset != 0 {
		return fmt.Errorf("new follower reported %+v, want offset 0", states)
	}
	r.step(event.Event{Kind: event.KindResponse, RequestID: event.RequestID{Seq: seq},
		Body: &event.ReplicaFetched{BrokerEpoch: 7, Partitions: []event.ReplicaResponse{
			{
				TP: a.TP, Code: event.CodeOffsetOutOfRange, LeaderEpoch: a.LeaderEpoch, LastEpoch: -1, LogStart: 50,
				HighWatermark: 60, Stream: states[0].Stream,
			},
		}}})
	r.wait(20 * event.Millisecond)
	_, states = r.takeLastFetch()
	if len(states) > 0 {
		return fmt.Errorf("follower reported %+v before the log reset was durable", states)
	}
	r.drainIO()
	r.wait(20 * event.Millisecond)
	_, states = r.takeLastFetch()
	if len(states) != 1 || states[0].LogStart != 50 || states[0].Flushed != 50 {
		return fmt.Errorf("after the reset, follower reported %+v, want log start and flushed end 50", states)
	}
	return nil
}

// takeLastFetch returns the last replica fetch request sent since the previous call.
func (r *harness) takeLastFetch() (seq uint64, states []event.ReplicaState) {
	for _, e := range r.take() {
		if m, ok := e.Body.(*event.ReplicaFetch); ok && e.Op == event.OpSendRequest {
			seq, states = e.RequestID.Seq, m.Partitions
		}
	}
	return seq, states
}

// A follower must not report a reset log until the reset is durable, because a power loss would restore the old log.
func TestFollower_ReportsResetOnlyWhenDurable(t *testing.T) {
	if err := checkFollowerReset(t); err != nil {
		t.Error(err)
	}
}

// After an unclean election, an empty follower asks for a reset until one has arrived, even if its log already starts
// where the leader's does. Its producer state may be that of replaced records.
func TestFollower_RepeatsItsRequestForAReset(t *testing.T) {
	r := newHarness(t)
	r.boot()
	a := r.assignment(1)
	a.Leader, a.LeaderAddress, a.LeaderBrokerEpoch = 2, "two:1", 7
	a.Replicas, a.ISR = []event.NodeID{1, 2}, []event.NodeID{2}
	// respond checks the offset of the next fetch, and then either loses the response or tells the follower to reset.
	respond := func(wantOffset int64, lost bool) {
		t.Helper()
		r.drainIO()
		r.wait(fetchMaxWait)
		seq, states := r.takeLastFetch()
		if len(states) != 1 || states[0].Offset != wantOffset {
			t.Fatalf("the follower reported %+v, want offset %d", states, wantOffset)
		}
		ev := event.Event{Kind: event.KindResponse, RequestID: event.RequestID{Seq: seq}, Status: event.StatusIOError}
		if !lost {
			ev.Status = event.StatusOK
			ev.Body = &event.ReplicaFetched{BrokerEpoch: 7, Partitions: []event.ReplicaResponse{{
				TP: a.TP, Code: event.CodeOffsetOutOfRange, LeaderEpoch: a.LeaderEpoch, Offset: wantOffset,
				LastEpoch: -1, LogStart: 50, Stream: states[0].Stream,
			}}}
		}
		r.step(ev)
	}
	r.assignOnly(a)
	respond(0, false)
	respond(50, true)
	a.LeaderEpoch, a.PartitionEpoch, a.Recovering = a.LeaderEpoch+1, a.PartitionEpoch+1, true
	r.assignOnly(a)
	respond(-1, true)
	respond(-1, false)
	respond(50, true)
}

// A follower has deleted all its committed records, and an unclean election replaces them. Its log seems to diverge
// only in an uncommitted record, but its producer state is that of the replaced ones.
func TestFollower_DiscardsProducersOfReplacedRecords(t *testing.T) {
	r := newHarness(t)
	r.boot()
	a := r.assignment(1)
	a.Leader, a.LeaderAddress, a.LeaderBrokerEpoch = 2, "two:1", 7
	a.Replicas, a.ISR = []event.NodeID{1, 2}, []event.NodeID{2}
	batch := func(producerID, offset int64) record.Batch {
		w := &record.Builder{ProducerID: producerID, BaseOffset: offset, LeaderEpoch: a.LeaderEpoch}
		w.Add(1, nil, nil)
		return w.Build()
	}
	snapshot := func(producerID int64) []byte {
		table := producer.New(1)
		table.Apply(batch(producerID, 0))
		return table.Page(1, 0, 4096)
	}

	const replaced, current = 1, 2
	r.assignOnly(a)
	r.respondToFetch(event.ReplicaResponse{
		Code: event.CodeOffsetOutOfRange, LogStart: 50, Producers: snapshot(replaced),
	})
	r.respondToFetch(event.ReplicaResponse{LogStart: 50, HighWatermark: 50, Records: [][]byte{batch(-1, 50)}})
	a.LeaderEpoch, a.PartitionEpoch, a.Recovering = a.LeaderEpoch+1, a.PartitionEpoch+1, true
	r.assignOnly(a)
	r.respondToFetch(event.ReplicaResponse{
		Diverging: true, DivergingEpoch: -1, DivergingEnd: 8, LogStart: 8, Producers: snapshot(current),
	})

	p := r.s.partitions[a.TP]
	if table := p.Producers(); p.Log().End() != 8 || table.Has(replaced) || !table.Has(current) {
		t.Errorf("the log ends at %d and has producer %d: %t, and %d: %t; want offset 8 and only the latter",
			p.Log().End(), replaced, table.Has(replaced), current, table.Has(current))
	}
}

// Unless the partition is recovering, a leader sends no producer state with a diverging epoch. A replica that is being
// added and discards its log must ask for that state.
func TestFollower_AddedReplicaAsksForProducersAfterReset(t *testing.T) {
	r := newHarness(t)
	r.boot()
	a := r.assignment(1)
	a.Leader, a.LeaderAddress, a.LeaderBrokerEpoch = 2, "two:1", 7
	a.Replicas, a.ISR, a.Adding = []event.NodeID{1, 2}, []event.NodeID{2}, []event.NodeID{1}
	r.assignOnly(a)
	w := &record.Builder{ProducerID: -1, BaseOffset: 50, LeaderEpoch: a.LeaderEpoch}
	w.Add(1, nil, nil)
	r.respondToFetch(event.ReplicaResponse{Code: event.CodeOffsetOutOfRange, LogStart: 50})
	r.respondToFetch(event.ReplicaResponse{LogStart: 50, HighWatermark: 51, Records: [][]byte{w.Build()}})
	r.respondToFetch(event.ReplicaResponse{
		Diverging: true, DivergingEpoch: a.LeaderEpoch, DivergingEnd: 20, LogStart: 8,
	})

	p := r.s.partitions[a.TP]
	if end, cursor := p.Log().End(), p.Producers().Missing(); end != 8 || cursor == 0 {
		t.Errorf("the log ends at %d with the page cursor %d, want offset 8 and pages to fetch", end, cursor)
	}
}

// assignOnly makes a the shard's only assignment.
func (r *harness) assignOnly(a event.Assignment) {
	r.step(event.Event{
		Kind: event.KindMessage, From: event.MetadataManager,
		Body: &event.ShardAssign{Full: true, BrokerEpoch: r.broker, Assign: []event.Assignment{a}},
	})
}

// respondToFetch waits for the follower's next fetch, and responds for its position with resp.
func (r *harness) respondToFetch(resp event.ReplicaResponse) {
	r.drainIO()
	r.wait(fetchMaxWait)
	seq, states := r.takeLastFetch()
	resp.TP, resp.LeaderEpoch = states[0].TP, states[0].LeaderEpoch
	resp.Stream = states[0].Stream
	resp.Offset, resp.LastEpoch = states[0].Offset, states[0].LastEpoch
	r.step(event.Event{
		Kind: event.KindResponse, RequestID: event.RequestID{Seq: seq},
		Body: &event.ReplicaFetched{BrokerEpoch: 7, Partitions: []event.ReplicaResponse{resp}},
	})
}

// The leader may have added an empty follower to the ISR by the time that it changes fetchers. A second reset would
// leave it there with only one page of producer state.
func TestFollower_ResetsOncePerEpoch(t *testing.T) {
	r := newHarness(t)
	r.boot()
	a := r.assignment(1)
	a.Leader, a.LeaderAddress, a.LeaderBrokerEpoch, a.LeaderEpoch = 2, "two:1", 7, 3
	a.Replicas, a.ISR, a.Adding = []event.NodeID{1, 2}, []event.NodeID{2}, []event.NodeID{1}
	r.assignOnly(a)
	r.respondToFetch(event.ReplicaResponse{Code: event.CodeOffsetOutOfRange, LogStart: 50})
	a.LeaderAddress = "two:2"
	a.PartitionEpoch++
	r.assignOnly(a)

	r.drainIO()
	r.wait(fetchMaxWait)
	if _, states := r.takeLastFetch(); len(states) != 1 || states[0].Offset != 50 {
		t.Errorf("the follower reported %+v, want offset 50", states)
	}
}

// A damaged leader refuses the request for a reset. The empty follower then starts over like a new replica.
func TestFollower_StartsOverIfLeaderRefusesReset(t *testing.T) {
	r := newHarness(t)
	r.boot()
	a := r.assignment(1)
	a.Leader, a.LeaderAddress, a.LeaderBrokerEpoch = 2, "two:1", 7
	a.Replicas, a.ISR, a.Adding = []event.NodeID{1, 2}, []event.NodeID{2}, []event.NodeID{1}
	r.assignOnly(a)
	r.respondToFetch(event.ReplicaResponse{Code: event.CodeOffsetOutOfRange, LogStart: 50})
	a.LeaderEpoch++
	a.PartitionEpoch++
	r.assignOnly(a)
	r.respondToFetch(event.ReplicaResponse{Code: event.CodeKafkaStorageError, LogStart: 50})

	r.drainIO()
	r.wait(fetchMaxWait)
	if _, states := r.takeLastFetch(); len(states) != 1 || states[0].Offset != 0 {
		t.Errorf("the follower reported %+v, want offset 0", states)
	}
}
