package shard

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/record"
)

// pacedHarness leads topic 1, and plays its follower. Topic 2 has no follower.
type pacedHarness struct {
	*harness
	session int32
}

// pacedBatch returns a batch of which five fill a new window.
func pacedBatch() record.Batch { return batch(1, 900, -1, 0) }

func newPacedHarness(t testing.TB) *pacedHarness {
	r := &pacedHarness{harness: newHarness(t)}
	r.replication.FlowUnit = 1000
	r.replication.Lag = 60 * event.Second
	r.cfg.IndexInterval = 100
	r.boot()
	r.assign(true, 2)
	r.lead(1, 1, 2)
	r.take()
	return r
}

// newFullHarness returns a pacedHarness whose window is full of the offsets below 5.
func newFullHarness(t testing.TB) *pacedHarness {
	r := newPacedHarness(t)
	for i := range uint64(5) {
		r.produce(9, i, 1, pacedBatch(), 1)
	}
	r.drainIO()
	r.take()
	return r
}

// lead sets the leader and the ISR of topic 1.
func (r *pacedHarness) lead(leader event.NodeID, isr ...event.NodeID) {
	r.partitionEpoch++
	a := r.assignment(1)
	a.Leader = leader
	a.Replicas = []event.NodeID{1, 2}
	a.ISR = isr
	r.message(0, 0, &event.ShardAssign{BrokerEpoch: r.broker, Assign: []event.Assignment{a}})
	r.drainIO()
}

// flush reports the follower's flushed offset.
func (r *pacedHarness) flush(offset int64) {
	r.session++
	r.message(0, 0, &event.ReplicaFetch{Node: 2, Session: r.session, Partitions: []event.ReplicaState{
		{TP: partitionOf(1), LeaderEpoch: r.epoch, LastEpoch: r.epoch, Offset: offset, Flushed: offset},
	}})
	r.drainIO()
}

// responses takes the responses to clients.
func (r *pacedHarness) responses() (all []string) {
	r.drainIO()
	for _, e := range r.take() {
		if e.RequestID.Conn != 0 {
			all = append(all, render(&e))
		}
	}
	return all
}

func (r *pacedHarness) expect(want ...string) {
	r.t.(*testing.T).Helper()
	if got := r.responses(); !slices.Equal(got, want) {
		r.t.Fatalf("got %q, want %q", got, want)
	}
}

func (r *pacedHarness) setBandwidth(n int64) {
	r.s.sending().SetBandwidth(r.now, n)
	r.s.receiving().SetBandwidth(r.now, n)
}

// restore sends a batch of a restore from connection 1, which has to wait for a grant.
func (r *pacedHarness) restore(topic int) {
	r.setBandwidth(11_000)
	r.message(1, 0, &event.ShardProduce{Acks: -1, Deadline: r.now + event.Second, Items: []event.ShardProduceItem{
		{TP: partitionOf(topic), Batch: pacedBatch(), Internal: true, Mirrored: true, LeaderEpoch: r.epoch},
	}})
}

func TestProduceQueue_ConnectionsTakeTurnsAndKeepTheirOrder(t *testing.T) {
	r := newFullHarness(t)
	r.produce(1, 0, 1, pacedBatch(), 1)
	r.produce(1, 1, 1, batch(1, 1, -1, 0), 1) // It would fit.
	r.produce(2, 0, 1, pacedBatch(), 1)
	r.produce(3, 0, 1, pacedBatch(), 2)
	r.expect("c3/0 produced 0:0")
	r.flush(5)
	r.expect("c1/0 produced 0:5", "c2/0 produced 0:6", "c1/1 produced 0:7")
}

func TestProduceQueue_EndsTheWait(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*pacedHarness)
		want  string
	}{
		"ISR shrinks": {func(r *pacedHarness) { r.lead(1, 1) }, "5"},
		"timeout":     {func(r *pacedHarness) { r.wait(10 * event.Second) }, "error 7"},
		"stop":        {func(r *pacedHarness) { r.message(0, 0, &event.ShardStop{}) }, "error 6"},
		"removal":     {func(r *pacedHarness) { r.assign(true, 2) }, "error 6"},
		"new leader": {func(r *pacedHarness) {
			r.epoch++
			r.lead(2, 1, 2)
		}, "error 6"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFullHarness(t)
			r.produce(1, 0, 1, pacedBatch(), 1)
			r.expect()
			c.event(r)
			r.expect("c1/0 produced 0:" + c.want)
		})
	}
}

func TestProduceQueue_DropsTheRequestsOfAClosedConnection(t *testing.T) {
	r := newFullHarness(t)
	r.restore(1)
	r.produce(1, 1, 1, pacedBatch(), 1)
	r.expect()
	r.close(1)
	if got := r.s.Stats().Blocked; got != 0 {
		t.Errorf("%d requests wait, want none", got)
	}
}

func TestProduceQueue_MirroredBatchWaitsForBothDirections(t *testing.T) {
	r := newPacedHarness(t)
	r.restore(1)
	for _, d := range []event.Direction{event.Receiving, event.Sending} {
		if got := r.s.Stats().Blocked; got != 1 {
			t.Fatalf("%d requests wait without a grant in direction %d, want 1", got, d)
		}
		r.message(0, 0, &event.BulkGrant{Direction: d, User: uint64(flow.Mirrors), Bytes: 1000})
	}
	if got := r.s.Stats().Blocked; got != 0 {
		t.Errorf("%d requests wait after both grants, want none", got)
	}
}

func TestProduceQueue_RejectionDoesNotWaitForBulkTraffic(t *testing.T) {
	r := newPacedHarness(t)
	r.restore(3)
	r.expect("c1/0 produced 0:error 6")
}

// A large batch needs half of the window, which small ones fill while its transaction is verified.
func TestProduceQueue_VerifiedBatchDoesNotStarve(t *testing.T) {
	r := newPacedHarness(t)
	b := &record.Builder{ProducerID: 7, Transactional: true}
	b.Add(1000, nil, make([]byte, 20_000))
	r.message(1, 0, &event.ShardProduce{
		Acks: -1, Deadline: r.now + 10*event.Second, Txn: &event.ProduceTxn{ID: "a"},
		Items: []event.ShardProduceItem{{TP: partitionOf(1), Batch: b.Build()}},
	})
	verify := r.take()[0].RequestID
	for i := range uint64(60) {
		r.produce(2, i, -1, pacedBatch(), 1)
	}
	r.message(verify.Conn, verify.Seq, &event.TxnResult{})
	for offset := range int64(15) {
		r.flush(offset + 1)
	}
	got := r.responses()
	if len(got) != 15 || !strings.HasPrefix(got[5], "c1/0") {
		t.Errorf("got %q, want 15 responses, of which the sixth is for the transaction", got)
	}
}

// A request for a partition without followers waits behind one that has them, and then behind other connections.
func TestProduceQueue_ServesARequestBehindManyThatWait(t *testing.T) {
	r := newFullHarness(t)
	r.produce(1, 0, 1, pacedBatch(), 1)
	r.produce(1, 1, 1, batch(1, 5000, -1, 0), 2)
	for conn := range event.ConnID(1000) {
		r.produce(10+conn, 0, 1, pacedBatch(), 1)
	}
	r.flush(1)
	r.wait(20 * event.Millisecond)
	if got := r.responses(); !slices.Contains(got, "c1/1 produced 0:0") {
		t.Errorf("got %q, want the response to c1/1 among them", got)
	}
}

// Each flush of the follower makes room for one batch, whose connection then sends the next.
func BenchmarkProduceQueue(b *testing.B) {
	for _, conns := range []event.ConnID{10, 1000, 10_000} {
		b.Run(fmt.Sprint("connections=", conns), func(b *testing.B) {
			r := newFullHarness(b)
			for conn := range conns {
				r.produce(10+conn, 0, 1, pacedBatch(), 1)
			}
			for offset := int64(1); b.Loop(); offset++ {
				r.now += 50 * event.Microsecond
				r.requestIDs = nil
				r.flush(offset)
				for _, e := range r.take() {
					if e.RequestID.Conn != 0 {
						r.produce(e.RequestID.Conn, e.RequestID.Seq+1, 1, pacedBatch(), 1)
					}
				}
			}
		})
	}
}
