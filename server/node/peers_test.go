package node

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/metrics"
)

// fakeWorker sends the inter-broker requests that the test queues and reports what it receives.
type fakeWorker struct {
	toSend   chan event.Effect // emitted on the next step
	received chan event.Event  // requests, responses and messages
	step     func(ev *event.Event, out *event.Buf)
}

func (h *fakeWorker) NextDeadline() event.Time { return event.Never }
func (h *fakeWorker) Ready() bool              { return true }

func (h *fakeWorker) Step(ev *event.Event, out *event.Buf) {
	switch ev.Kind {
	case event.KindStop:
		out.Halt(event.HaltClean, "test finished")
	case event.KindRequest, event.KindResponse, event.KindMessage:
		if h.step != nil {
			h.step(ev, out)
		}
		h.received <- *ev
	}
	for len(h.toSend) > 0 {
		out.Forward(<-h.toSend)
	}
}

// testNode is a real server around a fakeWorker.
type testNode struct {
	*Server
	*fakeWorker
	t *testing.T
}

// startTestNode starts broker id with its inter-broker listener at address.
func startTestNode(
	t *testing.T, id int, address string, step func(ev *event.Event, out *event.Buf), settings ...string,
) *testNode {
	t.Helper()
	c, err := config.Load("", nil, append([]config.Setting{
		{Key: config.Listeners, Value: "127.0.0.1:0"}, {Key: config.NodeID, Value: fmt.Sprint(id)},
		{Key: config.Quorum, Value: fmt.Sprintf("%d@%s", id, address)},
	}, parseSettings(settings)...))
	if err != nil {
		t.Fatal(err)
	}
	s := newServer(c, Options{
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Fatal: func(p any, _ func(io.Writer)) { panic(p) },
	})
	if err := s.listen(); err != nil {
		t.Fatal(err)
	}
	s.peers, s.diagnostics = s.newPeers(), new(diagnostics.Service)
	h := &fakeWorker{toSend: make(chan event.Effect, 100), received: make(chan event.Event, 100), step: step}
	s.clients, s.state, s.clock, s.counters = newClients(100, 1, s.returnBuffers), newRunState(1), newClock(),
		metrics.New(1)
	l := newLoop(h, &fakeDisk{})
	l.clients, l.state, l.clock, l.brokers = s.clients.groups[0], s.state, s.clock, s.peers
	s.loops = []*loop{l}
	ended := make(chan struct{})
	go func() {
		l.run()
		close(ended)
	}()
	s.acceptAll()
	sh := &testNode{s, h, t}
	t.Cleanup(func() {
		s.Stop()
		<-ended
		s.peers.Close()
		_ = s.closeListeners() // may already be closed
		s.accepting.Wait()
		s.handshakes.trim(0)
		s.clients.closeAll(metrics.BrokerStopped, "test finished")
		s.served.Wait()
	})
	return sh
}

// send makes the worker emit a request.
func (s *testNode) send(peer event.NodeID, address string, seq uint64, body event.Body) {
	s.toSend <- event.Effect{
		Op: event.OpSendRequest, Peer: peer, Text: address, RequestID: event.RequestID{Seq: seq}, Body: body,
	}
	s.loops[0].queue.push(event.Event{Kind: event.KindConnClosed})
}

// nextEvent waits for the next event that the worker receives.
func (s *testNode) nextEvent() event.Event {
	s.t.Helper()
	select {
	case ev := <-s.received:
		return ev
	case <-time.After(20 * time.Second):
		s.t.Fatal("timed out waiting for an event")
		return event.Event{}
	}
}

func validBatch() []byte {
	b := record.NewBuilder()
	b.Add(1, nil, []byte("value"))
	return b.Build()
}

// Requests travel over real sockets, a delayed fetch does not block a vote, and response buffers are returned once
// sent.
func TestPeers_RequestResponse(t *testing.T) {
	at := freeAddress(t)
	held := event.NewBuffer(validBatch(), event.MetadataManager)
	var fetch event.Packet // delayed until a vote arrives
	b := startTestNode(t, 2, at, func(ev *event.Event, out *event.Buf) {
		p, isPacket := ev.Body.(*event.Packet)
		if !isPacket {
			return
		}
		respond := func(q *event.Packet, m event.QuorumMessage) {
			out.Reply(q.RequestID, &event.Packet{
				Cluster: q.Cluster, From: event.VoterID{Node: 2}, To: q.From, RequestID: q.RequestID, Message: m,
			})
		}
		switch m := p.Message.(type) {
		case event.QuorumFetch:
			fetch = *p
		case event.Vote:
			respond(p, event.VoteReply{ReplicaEpoch: m.ReplicaEpoch, VoteGranted: true})
			respond(&fetch, event.QuorumFetchReply{
				HighWatermark: 5, Records: [][]byte{held.Bytes}, Held: []*event.Buffer{held},
			})
		}
	})
	a := startTestNode(t, 1, freeAddress(t), nil)
	packet := func(m event.QuorumMessage) *event.Packet {
		return &event.Packet{
			Cluster: event.UUID{1}, From: event.VoterID{Node: 1}, To: event.VoterID{Node: 2}, Message: m,
		}
	}
	a.send(2, at, 10, packet(event.QuorumFetch{FetchOffset: 4}))
	if ev := b.nextEvent(); ev.Kind != event.KindRequest || ev.RequestID.Conn == 0 {
		t.Fatalf("got %v, want the fetch request", &ev)
	}
	a.send(2, at, 11, packet(event.Vote{ReplicaEpoch: 7}))
	got := map[uint64]event.QuorumMessage{}
	for range 2 {
		ev := a.nextEvent()
		if ev.Kind != event.KindResponse || ev.Peer != 2 || ev.RequestID.Conn != 0 || ev.Body == nil {
			t.Fatalf("got %v, want a response from broker 2", &ev)
		}
		got[ev.RequestID.Seq] = ev.Body.(*event.Packet).Message
	}
	if m, ok := got[11].(event.VoteReply); !ok || !m.VoteGranted || m.ReplicaEpoch != 7 {
		t.Errorf("got %v, want a vote granted in epoch 7", got[11])
	}
	if m, ok := got[10].(event.QuorumFetchReply); !ok || m.FetchOffset != 4 || !bytes.Equal(m.Records[0], held.Bytes) {
		t.Errorf("got %v, want the batch at offset 4", got[10])
	}
	b.nextEvent() // the vote
	if ev := b.nextEvent(); ev.Kind != event.KindMessage || ev.Body.(*event.ReturnBuffers).Held[0] != held {
		t.Errorf("got %v, want the response buffer to be returned", &ev)
	}
}

// A request fails promptly if the peer is not listening or shuts down.
func TestPeers_UnreachablePeerFailsFast(t *testing.T) {
	at := freeAddress(t)
	a := startTestNode(t, 1, freeAddress(t), nil)
	for seq := range uint64(5) {
		a.send(2, at, seq, &event.BrokerHeartbeat{Broker: 1})
		// the request was never sent
		if ev := a.nextEvent(); ev.Status != event.StatusNotFound || !ev.Refused || ev.RequestID.Seq != seq {
			t.Fatalf("got %v with status %s, want StatusNotFound", &ev, ev.Status)
		}
	}
	t.Run("b", func(t *testing.T) {
		b := startTestNode(t, 2, at, nil)
		a.send(2, at, 7, &event.BrokerHeartbeat{Broker: 1})
		b.nextEvent() // b never responds
	})
	if ev := a.nextEvent(); ev.Body != nil || ev.RequestID.Seq != 7 {
		t.Fatalf("got %v, want request 7 to fail", &ev)
	}
}

// A request to a peer that accepts the connection but never responds times out.
func TestPeers_UnresponsivePeerTimesOut(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	a := startTestNode(t, 1, freeAddress(t), nil)
	begun := time.Now()
	a.send(2, l.Addr().String(), 1, &event.BrokerHeartbeat{Broker: 1})
	if ev := a.nextEvent(); ev.Body != nil {
		t.Fatalf("got %v, want a timeout", &ev)
	}
	if took := time.Since(begun); took < time.Second || took > 10*time.Second {
		t.Errorf("timed out after %s, want 1s to 10s", took)
	}
}

// Each listener closes the connection, without a response, on a request meant for the other.
func TestListeners_ServeSeparateAPIs(t *testing.T) {
	s := startTestNode(t, 1, freeAddress(t), nil)
	vote := api.NewPeerRequest(event.RequestID{}, &event.Packet{Message: event.Vote{}}).Frame(1)
	metadata := []byte{0, 0, 0, 14, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0, 0, 0, 0}
	for _, c := range []struct {
		name, address string
		request       []byte
		want          string
	}{{"Vote on the client listener", s.Addresses()[0], vote, ""},
		{"Metadata on the inter-broker listener", s.peerListener.Addr().String(),
			append(api.EncodeHello(event.Hello{To: brokerOne}), metadata...),
			string(api.EncodeHelloResponse(brokerOne))}} {
		socket, err := net.Dial("tcp", c.address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := socket.Write(c.request); err != nil {
			t.Fatal(err)
		}
		_ = socket.SetReadDeadline(time.Now().Add(10 * time.Second))
		if got, err := io.ReadAll(socket); string(got) != c.want || err != nil {
			t.Errorf("%s: got %q, %v, want %q and EOF", c.name, got, err, c.want)
		}
		_ = socket.Close()
	}
	if len(s.received) > 0 {
		ev := <-s.received
		t.Errorf("the core received unexpected event %v", &ev)
	}
}

// Broker connections go to worker 0 and are exempt from the client connection limit.
func TestClients_BrokersUseWorkerZero(t *testing.T) {
	cs := newClients(2, 3, func([]*event.Buffer) {})
	for i := range 7 {
		c := &connection{broker: true}
		if _, ok := cs.add(c, func() {}); !ok || cs.workerOf(c.id) != 0 {
			t.Errorf("broker connection %d: admitted %v on worker %d, want true on worker 0", i, ok, cs.workerOf(c.id))
		}
		if _, ok := cs.add(&connection{}, func() {}); ok != (i < 2) {
			t.Errorf("client %d: admitted %v, want only the first two admitted", i, ok)
		}
	}
}

var portsTaken atomic.Int32

// freeAddress returns an address that stays free until the caller listens on it. Its port is below those that the
// kernel assigns and those that the system tests pick.
func freeAddress(t *testing.T) string {
	t.Helper()
	for range 1000 {
		address := fmt.Sprintf("127.0.0.1:%d", 2000+(100*os.Getpid()+int(portsTaken.Add(1)))%7000)
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			return address
		}
	}
	t.Fatal("no port is free")
	return ""
}
