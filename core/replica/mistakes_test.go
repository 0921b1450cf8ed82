package replica_test

// These tests make the mistakes of a program that uses only the public API.

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
)

type userNode struct {
	l *log.Log
	r *replica.Replica
	b []record.Batch
}

type userPartition struct {
	n [3]*userNode
	a event.Assignment
}

func newUserPartition(partition int32) *userPartition {
	p := &userPartition{a: event.Assignment{
		Replicas: []event.NodeID{0, 1, 2}, ISR: []event.NodeID{0, 1, 2}, LeaderBrokerEpoch: 1,
	}}
	p.a.TP.Partition, p.a.Limits.MinInsyncReplicas = partition, 2
	for i := range p.n {
		l := log.New(log.Settings{}, 0)
		p.n[i] = &userNode{l: l, r: replica.New(replica.Config{Self: event.NodeID(i), Lag: event.Second}, l, 0)}
	}
	p.elect(0)
	return p
}

func (p *userPartition) elect(id event.NodeID) {
	p.a.Leader = id
	p.a.LeaderEpoch++
	p.a.PartitionEpoch++
	for _, n := range p.n {
		n.r.Assign(0, p.a, 1)
	}
}

func (n *userNode) store(b record.Batch) { n.l.Append(b); n.b = append(n.b, b) }
func (n *userNode) sync()                { n.l.Flush(n.l.End()); n.r.OnFlushed() }

func (n *userNode) next(v string) record.Batch {
	w := record.NewBuilder()
	w.BaseOffset, w.LeaderEpoch = n.l.End(), n.r.Epoch()
	w.Add(0, nil, []byte(v))
	return w.Build()
}

func (n *userNode) write(v string) {
	n.store(n.next(v))
	n.r.OnAppended(0)
}

func (n *userNode) serve(req replica.FetchState) (replica.FetchResponse, []record.Batch) {
	resp := n.r.OnFollowerFetch(req)
	if resp.Code != event.CodeNone || resp.Diverging {
		return resp, nil
	}
	return resp, n.b[req.Offset:]
}

func (p *userPartition) fetch(ids ...int) {
	for _, id := range ids {
		n := p.n[id]
		req, _ := n.r.NextFetch()
		resp, batches := p.n[p.a.Leader].serve(req)
		switch d := n.r.OnFetchResponse(0, resp, batches); d.Action {
		case replica.Append:
			for _, b := range batches {
				n.store(b)
			}
			n.r.UpdateHighWatermark(d.HighWatermark)
		case replica.Truncate:
			var size int64
			n.b = n.b[:d.To:d.To]
			for _, b := range n.b {
				size += int64(len(b))
			}
			n.l.Truncate(d.To, size, 0)
		default:
		}
	}
}

func (p *userPartition) commit(v string) {
	p.n[0].write(v)
	p.fetch(1, 2)
	for _, n := range p.n {
		n.sync()
	}
	p.fetch(1, 2)
}

func TestResponseOfAnotherPartition(t *testing.T) {
	mine, other := newUserPartition(0), newUserPartition(7)
	other.n[0].write("other")
	req, _ := other.n[1].r.NextFetch()
	resp, batches := other.n[0].serve(req)
	if d := mine.n[1].r.OnFetchResponse(0, resp, batches); d.Action == replica.Append {
		t.Fatalf("a follower of %v appends a response for %v", mine.a.TP, resp.TP)
	}
}

func TestFetchOfAnotherPartition(t *testing.T) {
	mine, other := newUserPartition(0), newUserPartition(7)
	other.commit("other")
	mine.n[0].write("mine")
	mine.n[0].sync()
	for _, n := range other.n[1:] {
		req, _ := n.r.NextFetch()
		mine.n[0].r.OnFollowerFetch(req)
	}
	if hw := mine.n[0].r.HighWatermark(); hw > 0 {
		t.Fatalf("high watermark %d, but the followers end at %d and %d", hw, mine.n[1].l.End(), mine.n[2].l.End())
	}
}

func TestSyncThatOutlivesATruncation(t *testing.T) {
	p := newUserPartition(0)
	p.commit("a")
	p.n[0].write("old")
	pending := p.n[0].l.BeginSync() // a sync of "old" starts
	p.elect(1)
	p.n[1].write("new")
	p.n[1].sync()
	p.fetch(2)
	p.n[2].sync()
	p.fetch(2, 0, 0) // node 0 truncates "old" and appends "new"
	if p.n[0].l.EndSync(pending) {
		t.Error(`the sync of "old" counts for "new"`)
	}
	p.n[0].r.OnFlushed()
	p.fetch(0)
	if hw := p.n[1].r.HighWatermark(); hw > 1 {
		t.Fatalf("high watermark %d, but node 0 never synced offset 1", hw)
	}
	p.n[0].sync()
	p.fetch(0)
	if hw := p.n[1].r.HighWatermark(); hw != 2 {
		t.Fatalf("high watermark %d after a new sync, want 2", hw)
	}
}

func TestSyncsCompleteInAnyOrder(t *testing.T) {
	p := newUserPartition(0)
	n := p.n[0]
	n.write("a")
	first := n.l.BeginSync()
	n.write("b")
	second := n.l.BeginSync()
	n.write("c")
	if !n.l.EndSync(second) || !n.l.EndSync(first) || n.l.Flushed() != 2 {
		t.Fatalf("flushed %d, want 2", n.l.Flushed())
	}
	violation.Expect(t, "L-10", func() { p.n[1].l.EndSync(first) })
}

func TestAssignmentOfAnotherPartition(t *testing.T) {
	mine, other := newUserPartition(0), newUserPartition(7)
	violation.Expect(t, "R-13", func() { mine.n[0].r.Assign(0, other.a, 1) })
}

func TestAppendWithoutOnAppended(t *testing.T) {
	p := newUserPartition(0)
	p.commit("a")
	p.n[0].store(p.n[0].next("b"))
	violation.Expect(t, "R-14", func() { p.n[0].r.NextDeadline() })
	violation.Expect(t, "R-14", func() { p.fetch(1) })
}

func TestAppendOnAFollower(t *testing.T) {
	p := newUserPartition(0)
	p.commit("a")
	p.n[1].store(p.n[1].next("not the leader's"))
	violation.Expect(t, "R-14", func() { p.n[1].r.NextFetch() })
	violation.Expect(t, "R-14", func() { p.elect(1) })
}

func TestBatchesLeftInTheResponse(t *testing.T) {
	p := newUserPartition(0)
	p.n[0].write("a")
	req, _ := p.n[1].r.NextFetch()
	resp, batches := p.n[0].serve(req)
	resp.Records = [][]byte{batches[0]}
	if d := p.n[1].r.OnFetchResponse(0, resp, nil); d.Action != replica.Drop || d.Reason == "" {
		t.Fatalf("got %+v, want Drop with a reason", d)
	}
}
