package peers

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
)

// newPeers are the ways of broker 1, and what its core is told.
func newPeers(t *testing.T) (*Peers, chan event.Event) {
	t.Helper()
	told, begun := make(chan event.Event, 100), time.Now()
	p := New(Config{
		Now: func() event.Time { return event.Time(time.Since(begun)) }, Tell: func(ev event.Event) { told <- ev }, Guard: func() {},
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	t.Cleanup(p.Close)
	return p, told
}

// hear is the next event of a question.
func hear(t *testing.T, told chan event.Event) event.Event {
	t.Helper()
	select {
	case ev := <-told:
		return ev
	case <-time.After(20 * time.Second):
		t.Fatal("no event")
		return event.Event{}
	}
}

// answering is a broker at the other end: it answers heartbeats and fetches as long as it listens, and nothing else.
func answering(t *testing.T, address string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			socket, err := l.Accept()
			if err != nil {
				return
			}
			go answer(socket)
		}
	}()
	t.Cleanup(func() { _ = l.Close() }) // the test may have done it
	return l
}

func answer(socket net.Conn) {
	defer socket.Close()
	edge, a := conn.New(1, conn.Limits{}), api.NewForBrokers(api.Config{})
	for {
		n, err := socket.Read(edge.Space())
		if err != nil || edge.Filled(n) != nil {
			return
		}
		for seq, frame, ok := edge.Next(); ok; seq, frame, ok = edge.Next() {
			out := a.Decode(event.RequestID{Conn: 1, Seq: seq}, frame)
			var reply event.Body
			switch b := out.Body.(type) {
			case *event.BrokerHeartbeat:
				reply = &event.BrokerHeartbeatReply{Fenced: b.Offset == 0}
			case *event.ReplicaFetch:
				first := &b.Partitions[0]
				answer := event.ReplicaResponse{TP: first.TP, Offset: first.Offset, Records: [][]byte{large(b.MaxBytes)}}
				reply = &event.ReplicaFetched{Partitions: []event.ReplicaResponse{answer}}
			default:
				continue
			}
			bufs, _ := a.Encode(out.Pending, reply)
			edge.Response(seq, bufs, nil)
		}
		if _, err := socket.Write(bytes.Join(edge.Output(), nil)); err != nil {
			return
		}
	}
}

// large is a batch of one record of so many bytes.
func large(size int32) []byte {
	w := record.NewBuilder()
	w.Add(1, nil, make([]byte, size))
	return w.Build()
}

func ask(p *Peers, address string, seq uint64, body event.Body) {
	p.Ask(&event.Effect{Op: event.OpSendRequest, Peer: 2, Text: address, RequestID: event.RequestID{Seq: seq}, Body: body})
}

// TestPeers_EachQuestionHasItsEvent is PE-2: with an answer, with a peer that is not there, with one that comes, and with one that moves.
func TestPeers_EachQuestionHasItsEvent(t *testing.T) {
	p, told := newPeers(t)
	first := answering(t, "127.0.0.1:0")
	at := first.Addr().String()
	for seq := range uint64(20) {
		ask(p, at, seq, &event.BrokerHeartbeat{Offset: int64(seq)})
	}
	for seq := range uint64(20) {
		ev := hear(t, told)
		if r, ok := ev.Body.(*event.BrokerHeartbeatReply); ev.RequestID.Seq != seq || !ok || r.Fenced != (seq == 0) {
			t.Fatalf("%v %+v, want the answer to %d", &ev, ev.Body, seq)
		}
	}
	_ = first.Close()
	moved := answering(t, "127.0.0.1:0").Addr().String()
	ask(p, moved, 20, &event.BrokerHeartbeat{})
	if ev := hear(t, told); ev.Body == nil || ev.RequestID.Seq != 20 {
		t.Fatalf("%v: a peer that has moved is not found", &ev)
	}
	ask(p, at, 21, &event.BrokerHeartbeat{})
	if ev := hear(t, told); ev.Body != nil {
		t.Fatalf("%v of nobody", &ev)
	}
	answering(t, at)
	for seq := uint64(22); ; seq++ { // the port may be free a moment later
		ask(p, at, seq, &event.BrokerHeartbeat{})
		if ev := hear(t, told); ev.Body != nil {
			return
		}
	}
}

// TestPeers_Replicas: each pair of shards has its own way, and large answers, whose checksums were judged, arrive on it one after the other.
func TestPeers_Replicas(t *testing.T) {
	p, told := newPeers(t)
	at := answering(t, "127.0.0.1:0").Addr().String()
	for i, size := range []int32{10, 3 << 20, 100, 3 << 20, 20 << 10, 2 << 20} {
		ask(p, at, uint64(i), &event.ReplicaFetch{Session: 1, To: uint8(i % 2), MaxBytes: size, Partitions: []event.ReplicaState{{Offset: 7}}})
		ev := hear(t, told)
		r, ok := ev.Body.(*event.ReplicaFetched)
		if !ok || ev.RequestID.Seq != uint64(i) || r.Partitions[0].Offset != 7 || len(r.Partitions[0].Records[0]) < int(size) {
			t.Fatalf("%v: not the answer to %d", &ev, i)
		}
	}
	if n := len(p.ways); n != 2 {
		t.Errorf("%d ways for two pairs of shards", n)
	}
}

// TestPeers_LargeQuestions: what no socket takes at once arrives whole, and before what is asked next.
func TestPeers_LargeQuestions(t *testing.T) {
	p, told := newPeers(t)
	at := answering(t, "127.0.0.1:0").Addr().String()
	states := make([]event.ReplicaState, 60_000) // 4 MB
	for seq, n := range []int{1, len(states), len(states), len(states), 1} {
		ask(p, at, uint64(seq), &event.ReplicaFetch{Session: 1, MaxBytes: 10, Partitions: states[:n]})
		if seq == 0 { // from here on the connection stands
			hear(t, told)
		}
	}
	for want := range uint64(4) {
		if ev := hear(t, told); ev.RequestID.Seq != want+1 || ev.Body == nil {
			t.Fatalf("%v: not the answer to %d", &ev, want+1)
		}
	}
}

// TestPeers_SilenceIsNoticed is PE-3 where somebody listens who does not answer: nothing that he was asked is waited for, work included, for which
// there would be half a minute (NP-6).
func TestPeers_SilenceIsNoticed(t *testing.T) {
	p, told := newPeers(t)
	at := answering(t, "127.0.0.1:0").Addr().String()
	begun := time.Now()
	ask(p, at, 1, &event.Forward{Request: &event.PIDRequest{}})
	ask(p, at, 2, &event.Introduce{})
	for range 2 {
		if ev := hear(t, told); ev.Body != nil || ev.Status != event.StatusIOError {
			t.Fatalf("%v, status %s", &ev, ev.Status)
		}
	}
	if took := time.Since(begun); took > time.Duration(peer.Work.Timeout())/2 {
		t.Errorf("given up after %s", took)
	}
	ask(p, at, 3, &event.BrokerHeartbeat{})
	if ev := hear(t, told); ev.Body == nil {
		t.Fatal("the way does not go on")
	}
}

// TestMetadataLogIsTheOneThatBrokersSpeakOf: server/api writes its name and id by itself, since it knows no metadata.
func TestMetadataLogIsTheOneThatBrokersSpeakOf(t *testing.T) {
	id := metadata.LogTP().Topic
	fetch := api.Ask(event.RequestID{}, &event.Packet{Message: event.QuorumFetch{}}).Frame(1)
	vote := api.Ask(event.RequestID{}, &event.Packet{Message: event.Vote{}}).Frame(1)
	if !bytes.Contains(fetch, id[:]) || !bytes.Contains(vote, []byte(metadata.LogName)) {
		t.Errorf("%x, %x", fetch, vote)
	}
}

// TestWay_ForsakenWhileItDials: the connection comes too late, and is not taken.
func TestWay_ForsakenWhileItDials(t *testing.T) {
	p, told := newPeers(t)
	w := newWay(p, place{2, peer.Talk})
	w.push(asked{answering(t, "127.0.0.1:0").Addr().String(), api.Ask(event.RequestID{Seq: 1}, &event.BrokerHeartbeat{})})
	if wants, _, _ := w.look(); !wants.Dial {
		t.Fatal("it does not dial")
	}
	w.forsake()
	w.dial()
	if ev := hear(t, told); ev.Status != event.StatusNotFound || w.socket != nil {
		t.Fatalf("%v, status %s, socket %v", &ev, ev.Status, w.socket)
	}
}
