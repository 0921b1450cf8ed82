package node

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
)

// home is a machine in the place of the cells: it asks what the test wants, and tells the test what it is asked and answered.
type home struct {
	asks chan event.Effect // to be ordered, with the next event
	told chan event.Event  // of other brokers
	step func(ev *event.Event, out *event.Buf)
}

func (h *home) NextDeadline() event.Time { return event.Never }
func (h *home) Ready() bool              { return true }

func (h *home) Step(ev *event.Event, out *event.Buf) {
	switch ev.Kind {
	case event.KindStop:
		out.Halt(event.HaltClean, "enough")
	case event.KindRequest, event.KindResponse, event.KindMessage:
		if h.step != nil {
			h.step(ev, out)
		}
		h.told <- *ev
	}
	for len(h.asks) > 0 {
		out.Forward(<-h.asks)
	}
}

// shell is the real shell of one broker around a home.
type shell struct {
	*Server
	*home
	t *testing.T
}

// freeAddress is one that nobody listens at.
func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// startShell starts broker id with its listener for brokers at address.
func startShell(t *testing.T, id int, address string, step func(ev *event.Event, out *event.Buf)) *shell {
	t.Helper()
	c, err := config.Load("", nil, []config.Setting{
		{Key: config.Listeners, Value: "127.0.0.1:0"}, {Key: config.NodeID, Value: fmt.Sprint(id)},
		{Key: config.Quorum, Value: fmt.Sprintf("%d@%s", id, address)},
	})
	if err != nil {
		t.Fatal(err)
	}
	s := newServer(c, Options{Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Fatal: func(p any, _ func(io.Writer)) { panic(p) }})
	if err := s.listen(); err != nil {
		t.Fatal(err)
	}
	h := &home{asks: make(chan event.Effect, 100), told: make(chan event.Event, 100), step: step}
	s.clients, s.crew, s.clock, s.count = newClients(100, 1, s.giveBack), newCrew(1), newClock(), metrics.New(1)
	l := newLoop(h, &submitted{})
	l.clients, l.crew, l.clock, l.brokers = s.clients.groups[0], s.crew, s.clock, s.peers
	s.loops = []*loop{l}
	ended := make(chan struct{})
	go func() {
		l.run()
		close(ended)
	}()
	s.acceptAll()
	sh := &shell{s, h, t}
	t.Cleanup(func() {
		s.Stop()
		<-ended
		s.peers.Close()
		_ = s.closeListeners() // stop may have done it
		s.accepting.Wait()
		s.clients.closeAll(metrics.BrokerEnded, "the test is over")
		s.served.Wait()
	})
	return sh
}

// ask has the machine order a question.
func (s *shell) ask(peer event.NodeID, address string, seq uint64, body event.Body) {
	s.asks <- event.Effect{Op: event.OpSendRequest, Peer: peer, Text: address, RequestID: event.RequestID{Seq: seq}, Body: body}
	s.loops[0].queue.push(event.Event{Kind: event.KindConnClosed})
}

// hears is the next thing that the machine is told.
func (s *shell) hears() event.Event {
	s.t.Helper()
	select {
	case ev := <-s.told:
		return ev
	case <-time.After(20 * time.Second):
		s.t.Fatal("the machine hears nothing")
		return event.Event{}
	}
}

// batch is a sound one, as a log has it.
func soundBatch() []byte {
	b := record.NewBuilder()
	b.Add(1, nil, []byte("value"))
	return b.Build()
}

// TestPeers_AskAndAnswer: questions go over real sockets, each to the lane that it belongs to, and memory that an answer lies in comes back when it
// is sent.
func TestPeers_AskAndAnswer(t *testing.T) {
	at := freeAddress(t)
	held := event.NewBuffer(soundBatch(), event.MetadataManager)
	var fetch event.Packet // held back until there is a vote
	b := startShell(t, 2, at, func(ev *event.Event, out *event.Buf) {
		p, asked := ev.Body.(*event.Packet)
		if !asked {
			return
		}
		answer := func(q *event.Packet, m event.QuorumMessage) {
			out.Reply(q.RequestID, &event.Packet{Cluster: q.Cluster, From: event.VoterID{Node: 2}, To: q.From, RequestID: q.RequestID, Message: m})
		}
		switch m := p.Message.(type) {
		case event.QuorumFetch:
			fetch = *p
		case event.Vote:
			answer(p, event.VoteReply{ReplicaEpoch: m.ReplicaEpoch, VoteGranted: true})
			answer(&fetch, event.QuorumFetchReply{HighWatermark: 5, Records: [][]byte{held.Bytes}, Held: []*event.Buffer{held}})
		}
	})
	a := startShell(t, 1, freeAddress(t), nil)
	packet := func(m event.QuorumMessage) *event.Packet {
		return &event.Packet{Cluster: event.UUID{1}, From: event.VoterID{Node: 1}, To: event.VoterID{Node: 2}, Message: m}
	}
	a.ask(2, at, 10, packet(event.QuorumFetch{FetchOffset: 4}))
	if ev := b.hears(); ev.Kind != event.KindRequest || ev.RequestID.Conn == 0 {
		t.Fatalf("the fetch arrives as %v", &ev)
	}
	a.ask(2, at, 11, packet(event.Vote{ReplicaEpoch: 7}))
	got := map[uint64]event.QuorumMessage{}
	for range 2 {
		ev := a.hears()
		if ev.Kind != event.KindResponse || ev.Peer != 2 || ev.RequestID.Conn != 0 || ev.Body == nil {
			t.Fatalf("heard %v", &ev)
		}
		got[ev.RequestID.Seq] = ev.Body.(*event.Packet).Message
	}
	if m, ok := got[11].(event.VoteReply); !ok || !m.VoteGranted || m.ReplicaEpoch != 7 {
		t.Errorf("the vote is %v", got[11])
	}
	if m, ok := got[10].(event.QuorumFetchReply); !ok || m.FetchOffset != 4 || !bytes.Equal(m.Records[0], held.Bytes) {
		t.Errorf("fetched %v", got[10])
	}
	b.hears() // the vote
	if ev := b.hears(); ev.Kind != event.KindMessage || ev.Body.(*event.ReturnBuffers).Held[0] != held {
		t.Errorf("the memory of the answer does not come back: %v", &ev)
	}
}

// TestPeers_WhoIsGoneIsToldAtOnce: nobody listens, and then somebody who was there is gone.
func TestPeers_WhoIsGoneIsToldAtOnce(t *testing.T) {
	at := freeAddress(t)
	a := startShell(t, 1, freeAddress(t), nil)
	for seq := range uint64(5) {
		a.ask(2, at, seq, &event.BrokerHeartbeat{Broker: 1})
		if ev := a.hears(); ev.Status != event.StatusNotFound || ev.RequestID.Seq != seq { // not by a time that is over: then it would have been sent
			t.Fatalf("heard %v of nobody, status %s", &ev, ev.Status)
		}
	}
	t.Run("b", func(t *testing.T) {
		b := startShell(t, 2, at, nil)
		a.ask(2, at, 7, &event.BrokerHeartbeat{Broker: 1})
		b.hears() // and does not answer
	})
	if ev := a.hears(); ev.Body != nil || ev.RequestID.Seq != 7 {
		t.Fatalf("heard %v of one who is gone", &ev)
	}
}

// TestPeers_SilenceEnds: who listens and says nothing is given up, though the lane is one on which answers may take long where work is done.
func TestPeers_SilenceEnds(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	a := startShell(t, 1, freeAddress(t), nil)
	begun := time.Now()
	a.ask(2, l.Addr().String(), 1, &event.BrokerHeartbeat{Broker: 1})
	if ev := a.hears(); ev.Body != nil {
		t.Fatalf("heard %v of a silent one", &ev)
	}
	if took := time.Since(begun); took < time.Second || took > 10*time.Second {
		t.Errorf("given up after %s", took)
	}
}

// TestListeners_AreApart: each listener ends the connection of who asks it what the other one serves, and says nothing.
func TestListeners_AreApart(t *testing.T) {
	s := startShell(t, 1, freeAddress(t), nil)
	vote := api.Ask(event.RequestID{}, &event.Packet{Message: event.Vote{}}).Frame(1)
	metadata := []byte{0, 0, 0, 14, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0, 0, 0, 0}
	for _, c := range []struct {
		name, address string
		request       []byte
	}{{"a vote among clients", s.Addresses()[0], vote}, {"a client among brokers", s.forPeers.Addr().String(), metadata}} {
		socket, err := net.Dial("tcp", c.address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := socket.Write(c.request); err != nil {
			t.Fatal(err)
		}
		_ = socket.SetReadDeadline(time.Now().Add(10 * time.Second))
		if n, err := socket.Read(make([]byte, 100)); n > 0 || !errors.Is(err, io.EOF) {
			t.Errorf("%s: %d bytes, %v", c.name, n, err)
		}
		_ = socket.Close()
	}
	if len(s.told) > 0 {
		ev := <-s.told
		t.Errorf("the core was told %v", &ev)
	}
}

// TestClients_BrokersBelongToTheFirstCell, and are let in however many clients there are.
func TestClients_BrokersBelongToTheFirstCell(t *testing.T) {
	cs := newClients(2, 3, func([]*event.Buffer) {})
	for i := range 7 {
		c := &connection{broker: true}
		if _, ok := cs.add(c, func() {}); !ok || cs.cellOf(c.id) != 0 {
			t.Errorf("connection %d of a broker is let in: %v, to cell %d", i, ok, cs.cellOf(c.id))
		}
		if _, ok := cs.add(&connection{}, func() {}); ok != (i < 2) {
			t.Errorf("client %d is let in: %v", i, ok)
		}
	}
}
