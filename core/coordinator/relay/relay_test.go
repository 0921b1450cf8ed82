package relay

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

var marker = &event.WriteMarker{TP: event.TP{Topic: event.UUID{7}}}

// newRelay returns a relay of broker 1 or 2. Broker 2 leads the marker's partition.
func newRelay(t *testing.T, node event.NodeID) *Relay {
	e, two := metadata.New(event.UUID{1}).Edit(), []event.NodeID{2}
	for i, r := range []metadata.Record{
		&metadata.RegisterBrokerRecord{Broker: 1}, &metadata.RegisterBrokerRecord{Broker: 2, Epoch: 1},
		&metadata.TopicRecord{Name: "t", ID: marker.TP.Topic},
		&metadata.PartitionRecord{Topic: marker.TP.Topic, Replicas: two, ISR: two, Leader: 2},
	} {
		if err := e.Apply(int64(i), 1, r); err != nil {
			t.Fatal(err)
		}
	}
	r := New(Config{Node: node, Shards: window}) // one request in flight
	step(r, event.KindMessage, event.RequestID{}, &event.ImageUpdate{Image: e.Image()})
	return r
}

func step(r *Relay, kind event.Kind, id event.RequestID, body event.Body) []event.Effect {
	var out event.Buf
	r.Step(&event.Event{Kind: kind, RequestID: id, Body: body}, &out)
	return out.Effects()
}

func send(r *Relay) []event.Effect { return step(r, event.KindMessage, event.RequestID{}, marker) }

// RL-2
func TestDelayedMarker_IsNotAppendedAfterItsRetry(t *testing.T) {
	a, b := newRelay(t, 1), newRelay(t, 2)
	first := send(a)[0]
	step(a, event.KindResponse, first.RequestID, nil)
	got := step(b, event.KindRequest, event.RequestID{}, send(a)[0].Body)
	if _, ok := got[0].Body.(*event.ShardProduce); !ok {
		t.Fatalf("retry: got %v, want an append", got)
	}
	got = step(b, event.KindRequest, event.RequestID{}, first.Body)
	if r, ok := got[0].Body.(*event.RelayTxnReply); !ok || r.Results[0].Code == event.CodeNone {
		t.Fatalf("delayed original: got %v, want an error", got)
	}
}

func TestFullWindow_BatchesRequestsAndFailsThemTogether(t *testing.T) {
	a := newRelay(t, 1)
	first := send(a)[0]
	for range maxBatch + 1 {
		send(a)
	}
	got := step(a, event.KindResponse, first.RequestID, &event.RelayTxnReply{Results: make([]event.TxnResult, 1)})
	if len(got) != 2 || len(got[1].Body.(*event.RelayTxn).Markers) != maxBatch {
		t.Fatalf("got %v, want a result and a full batch", got)
	}
	got = step(a, event.KindResponse, got[1].RequestID, nil)
	if len(got) != maxBatch+1 {
		t.Fatalf("got %d results, want %d", len(got), maxBatch+1)
	}
}

// fenceLeader gives r an image in which broker 2 is fenced.
func fenceLeader(t *testing.T, r *Relay) []event.Effect {
	change := &metadata.BrokerRegistrationChangeRecord{Broker: 2, Epoch: 1, Fenced: 1}
	e := r.image.Edit()
	if err := e.Apply(r.image.Offset()+1, 1, change); err != nil {
		t.Fatal(err)
	}
	return step(r, event.KindMessage, event.RequestID{}, &event.ImageUpdate{Image: e.Image()})
}

func TestFencedLeader_GetsNoRequestFromTheSameTurn(t *testing.T) {
	a := newRelay(t, 1)
	a.Step(&event.Event{Kind: event.KindMessage, Body: marker, More: true}, new(event.Buf))
	got := fenceLeader(t, a)
	if len(got) != 1 || got[0].Op == event.OpSendRequest {
		t.Fatalf("got %v, want one error", got)
	}
}

func TestFencedLeader_FailsItsRequestsOnce(t *testing.T) {
	a := newRelay(t, 1)
	first := send(a)[0]
	send(a) // waits for the window
	got := fenceLeader(t, a)
	if len(got) != 2 || got[0].Body.(*event.TxnResult).Code != event.CodeNotLeaderOrFollower {
		t.Fatalf("got %v, want two errors", got)
	}
	got = step(a, event.KindResponse, first.RequestID, &event.RelayTxnReply{Results: make([]event.TxnResult, 1)})
	if len(got) != 0 {
		t.Fatalf("the late response caused %v, want nothing", got)
	}
}

// After a promotion, franz-go 1.22 continues its transactions with Produce, and sends no FindCoordinator.
func TestVerify_CreatesTheMissingTopicOnce(t *testing.T) {
	r, verify := newRelay(t, 1), &event.VerifyTxn{TransactionalID: "moved"}
	got := step(r, event.KindMessage, event.RequestID{}, verify)
	if create, ok := got[0].Body.(*event.AutoCreate); !ok || create.Names[0] != metadata.TransactionsTopic {
		t.Fatalf("got %v, want a request for the topic", got)
	}
	if again := step(r, event.KindMessage, event.RequestID{}, verify); len(again) != 1 {
		t.Errorf("got %v while that request is in progress, want only an error", again)
	}
	step(r, event.KindMessage, got[0].RequestID, &event.AutoCreated{})
	if again := step(r, event.KindMessage, event.RequestID{}, verify); len(again) != 2 {
		t.Errorf("got %v after that request has failed, want another and an error", again)
	}
}
