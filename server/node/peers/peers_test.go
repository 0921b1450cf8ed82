package peers

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
)

// newPeers returns a Peers and the channel that receives its events.
func newPeers(t *testing.T) (*Peers, chan event.Event) {
	t.Helper()
	events, begun := make(chan event.Event, 100), time.Now()
	p := New(Config{
		Now: func() event.Time { return event.Time(time.Since(begun)) }, Deliver: func(ev event.Event) { events <- ev },
		Recover: func() {}, Self: event.NoNode,
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	t.Cleanup(p.Close)
	return p, events
}

func nextEvent(t *testing.T, events chan event.Event) event.Event {
	t.Helper()
	select {
	case ev := <-events:
		return ev
	case <-time.After(20 * time.Second):
		t.Fatal("timed out waiting for an event")
		return event.Event{}
	}
}

var fakeBroker = event.BrokerID{Node: 2}

// startFakeBroker starts a broker that responds only to heartbeats and replica fetches.
func startFakeBroker(t *testing.T, address string) net.Listener {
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
			go serveFakeBroker(socket)
		}
	}()
	t.Cleanup(func() { _ = l.Close() }) // may already be closed
	return l
}

func serveFakeBroker(socket net.Conn) {
	defer socket.Close()
	if _, err := io.ReadFull(socket, api.EncodeHello(event.Hello{To: fakeBroker})); err != nil {
		return
	}
	socket.Write(api.EncodeHelloResponse(fakeBroker))
	frames, a := conn.New(1, conn.Limits{}), api.NewForBrokers()
	received := readAhead(socket)
	defer received.Close()
	for {
		n, err := received.Read(frames.Space())
		if err != nil || frames.Filled(n) != nil {
			return
		}
		for seq, frame, ok := frames.Next(); ok; seq, frame, ok = frames.Next() {
			out := a.Decode(event.RequestID{Conn: 1, Seq: seq}, frame)
			var reply event.Body
			switch b := out.Body.(type) {
			case *event.BrokerHeartbeat:
				reply = &event.BrokerHeartbeatReply{Fenced: b.Offset == 0}
			case *event.ReplicaFetch:
				first := &b.Partitions[0]
				resp := event.ReplicaResponse{
					TP: first.TP, Offset: first.Offset, Records: [][]byte{batchOfSize(b.MaxBytes)},
				}
				reply = &event.ReplicaFetched{Partitions: []event.ReplicaResponse{resp}}
			default:
				continue
			}
			bufs, _ := a.Encode(out.Pending, reply)
			frames.Respond(seq, bufs, nil)
		}
		if _, err := socket.Write(bytes.Join(frames.Output(), nil)); err != nil {
			return
		}
	}
}

// readAhead returns the bytes of socket, and keeps reading it while the caller is busy, so that the sender's write
// deadline does not depend on how fast the caller decodes.
func readAhead(socket net.Conn) io.ReadCloser {
	chunks := make(chan []byte, 1<<16)
	go func() {
		defer close(chunks)
		buffer := make([]byte, 64<<10)
		for {
			n, err := socket.Read(buffer)
			if err != nil {
				return
			}
			chunks <- bytes.Clone(buffer[:n])
		}
	}()
	r, w := io.Pipe()
	go func() {
		defer w.Close()
		for chunk := range chunks {
			w.Write(chunk)
		}
	}()
	return r
}

// batchOfSize returns a batch with one record whose value has size bytes.
func batchOfSize(size int32) []byte {
	w := record.NewBuilder()
	w.Add(1, nil, make([]byte, size))
	return w.Build()
}

func sendRequest(p *Peers, address string, seq uint64, body event.Body) {
	p.Send(&event.Effect{
		Op: event.OpSendRequest, Peer: 2, Text: address, RequestID: event.RequestID{Seq: seq}, Body: body,
	})
}

// PE-2, for a peer that responds, changes address, is down, and comes back.
func TestPeers_OneEventPerRequest(t *testing.T) {
	p, events := newPeers(t)
	first := startFakeBroker(t, "127.0.0.1:0")
	at := first.Addr().String()
	for seq := range uint64(20) {
		sendRequest(p, at, seq, &event.BrokerHeartbeat{Offset: int64(seq)})
	}
	for seq := range uint64(20) {
		ev := nextEvent(t, events)
		if r, ok := ev.Body.(*event.BrokerHeartbeatReply); ev.RequestID.Seq != seq || !ok || r.Fenced != (seq == 0) {
			t.Fatalf("got %v %+v, want the response to request %d", &ev, ev.Body, seq)
		}
	}
	_ = first.Close()
	moved := startFakeBroker(t, "127.0.0.1:0").Addr().String()
	sendRequest(p, moved, 20, &event.BrokerHeartbeat{})
	if ev := nextEvent(t, events); ev.Body == nil || ev.RequestID.Seq != 20 {
		t.Fatalf("got %v, want a response from the new address", &ev)
	}
	sendRequest(p, at, 21, &event.BrokerHeartbeat{})
	if ev := nextEvent(t, events); ev.Body != nil {
		t.Fatalf("got %v, want a failure for a closed port", &ev)
	}
	startFakeBroker(t, at)
	for seq := uint64(22); ; seq++ { // the first attempts may fail
		sendRequest(p, at, seq, &event.BrokerHeartbeat{})
		if ev := nextEvent(t, events); ev.Body != nil {
			return
		}
	}
}

func TestPeers_ClosesIdleReplicaLanes(t *testing.T) {
	t.Parallel()
	p, events := newPeers(t)
	var now atomic.Int64
	p.config.Now = func() event.Time { return event.Time(now.Load()) }
	at := startFakeBroker(t, "127.0.0.1:0").Addr().String()
	use := func(body event.Body) *connection {
		sendRequest(p, at, 0, body)
		if ev := nextEvent(t, events); ev.Body == nil {
			t.Fatalf("got %v, want a response", &ev)
		}
		return p.connectionTo(connKey{2, peer.LaneOf(body)})
	}
	fetch := func(shard uint8) event.Body {
		return &event.ReplicaFetch{Session: 1, To: shard, Partitions: []event.ReplicaState{{}}}
	}
	control, old := use(&event.BrokerHeartbeat{}), use(fetch(0))
	old.mu.Lock()
	socket := old.socket
	old.mu.Unlock()
	now.Store(1)
	recent := use(fetch(1))

	now.Store(int64(peer.MaxIdle))
	for deadline := time.Now().Add(20 * time.Second); socket.SetWriteDeadline(deadline) == nil; {
		if time.Now().After(deadline) {
			t.Fatal("the idle connection is still open")
		}
		time.Sleep(100 * time.Millisecond)
	}
	if old.push(outgoing{}) {
		t.Error("the closed connection took a request, which would never complete")
	}
	if use(fetch(0)) == old || use(fetch(1)) != recent || use(&event.BrokerHeartbeat{}) != control {
		t.Error("want a new connection on the idle replication lane, and on no other")
	}
}

// Each leader shard has one connection, which carries a sequence of large, checksummed responses.
func TestPeers_Replicas(t *testing.T) {
	p, events := newPeers(t)
	at := startFakeBroker(t, "127.0.0.1:0").Addr().String()
	for i, size := range []int32{10, 3 << 20, 100, 3 << 20, 20 << 10, 2 << 20} {
		sendRequest(p, at, uint64(i), &event.ReplicaFetch{
			Session: 1, From: uint8(i), To: uint8(i % 2), MaxBytes: size, Partitions: []event.ReplicaState{{Offset: 7}},
		})
		ev := nextEvent(t, events)
		r, ok := ev.Body.(*event.ReplicaFetched)
		if !ok || ev.RequestID.Seq != uint64(i) || r.Partitions[0].Offset != 7 ||
			len(r.Partitions[0].Records[0]) < int(size) {
			t.Fatalf("got %v, want the response to request %d", &ev, i)
		}
	}
	if n := len(p.conns); n != 2 {
		t.Errorf("got %d connections for two leader shards, want 2", n)
	}
}

// Requests larger than the socket buffer arrive complete and in order.
func TestPeers_LargeRequests(t *testing.T) {
	p, events := newPeers(t)
	p.config.Now = func() event.Time { return 0 } // On a busy host, decoding takes longer than the lane's timeout.
	at := startFakeBroker(t, "127.0.0.1:0").Addr().String()
	states := make([]event.ReplicaState, 60_000) // 4 MB
	for seq, n := range []int{1, len(states), len(states), len(states), 1} {
		sendRequest(p, at, uint64(seq), &event.ReplicaFetch{Session: 1, MaxBytes: 10, Partitions: states[:n]})
		if seq == 0 { // wait until connected
			nextEvent(t, events)
		}
	}
	for want := range uint64(4) {
		if ev := nextEvent(t, events); ev.RequestID.Seq != want+1 || ev.Body == nil {
			t.Fatalf("got %v, want the response to request %d", &ev, want+1)
		}
	}
}

// PE-3, NP-6: when a connected peer stops responding, all its requests fail, including those on the lane with a
// 30-second timeout.
func TestPeers_TimeoutFailsAllLanes(t *testing.T) {
	p, events := newPeers(t)
	log := captureLog(p)
	at := startFakeBroker(t, "127.0.0.1:0").Addr().String()
	begun := time.Now()
	sendRequest(p, at, 1, &event.Forward{Request: &event.PIDRequest{}})
	sendRequest(p, at, 2, &event.Introduce{})
	for range 2 {
		if ev := nextEvent(t, events); ev.Body != nil || ev.Status != event.StatusIOError {
			t.Fatalf("got %v with status %s, want StatusIOError", &ev, ev.Status)
		}
	}
	if took := time.Since(begun); took > time.Duration(peer.CommitLane.Timeout())/2 {
		t.Errorf("requests failed after %s, want well before the commit lane's timeout", took)
	}
	sendRequest(p, at, 3, &event.BrokerHeartbeat{})
	if ev := nextEvent(t, events); ev.Body == nil {
		t.Fatal("no response after reconnecting")
	}
	log.expect(t, warnTimeout)
	log.expect(t, "reachable again")
}

func TestPeers_LogsInvalidResponse(t *testing.T) {
	expectWarning(t, "HTTP/1.1 400 Bad Request\r\n", warnInvalid)
	expectWarning(t, string(api.EncodeHelloResponse(fakeBroker))+"\xff\xff\xff\xff", warnInvalid)
}

func TestPeers_LogsWrongBroker(t *testing.T) {
	expectWarning(t, string(api.EncodeHelloResponse(event.BrokerID{Node: 7})), warnWrongBroker)
}

// A broker that does not know Hello closes the connection.
func TestPeers_LogsRefusedHello(t *testing.T) { expectWarning(t, "", warnRefused) }

func expectWarning(t *testing.T, response, want string) {
	t.Helper()
	p, _ := newPeers(t)
	log := captureLog(p)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	sendRequest(p, l.Addr().String(), 1, &event.Forward{Request: &event.PIDRequest{}})
	socket, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	if _, err := io.WriteString(socket, response); err != nil {
		t.Fatal(err)
	}
	socket.(*net.TCPConn).CloseWrite()
	log.expect(t, want)
}

// logLines receives the lines of a log.
type logLines chan []byte

func captureLog(p *Peers) logLines {
	l := make(logLines, 100)
	p.config.Log = slog.New(slog.NewTextHandler(l, nil))
	return l
}

func (l logLines) Write(p []byte) (int, error) {
	l <- bytes.Clone(p)
	return len(p), nil
}

func (l logLines) expect(t *testing.T, want string) {
	t.Helper()
	select {
	case got := <-l:
		if !bytes.Contains(got, []byte(want)) {
			t.Errorf("got log line %q, want %q", got, want)
		}
	case <-time.After(20 * time.Second):
		t.Errorf("%q was not logged", want)
	}
}

// server/api cannot import core/metadata, so it duplicates the metadata log's name and ID. The copies must match.
func TestMetadataLogIdentityMatchesProtocol(t *testing.T) {
	id := metadata.LogTP().Topic
	fetch := api.NewPeerRequest(event.RequestID{}, &event.Packet{Message: event.QuorumFetch{}}).Frame(1)
	vote := api.NewPeerRequest(event.RequestID{}, &event.Packet{Message: event.Vote{}}).Frame(1)
	if !bytes.Contains(fetch, id[:]) || !bytes.Contains(vote, []byte(metadata.LogName)) {
		t.Errorf("%x, %x", fetch, vote)
	}
}

// A socket whose dial finishes after a reset is discarded.
func TestConnection_ResetWhileDialing(t *testing.T) {
	p, events := newPeers(t)
	w := newConnection(p, connKey{2, peer.ControlLane})
	w.push(outgoing{startFakeBroker(t, "127.0.0.1:0").Addr().String(),
		api.NewPeerRequest(event.RequestID{Seq: 1}, &event.BrokerHeartbeat{})})
	if actions, _, _ := w.poll(); !actions.Dial {
		t.Fatal("Dial = false, want true")
	}
	w.reset()
	w.dial()
	if ev := nextEvent(t, events); ev.Status != event.StatusNotFound || w.socket != nil {
		t.Fatalf("got %v, status %s, socket %v, want StatusNotFound and no socket", &ev, ev.Status, w.socket)
	}
}

// PE-4: a failure that another goroutine notices does not overtake a response that is being delivered.
func TestPeers_DeliversInOrder(t *testing.T) {
	p, events := newPeers(t)
	p.config.Now = func() event.Time { return 0 }
	delivering, proceed := make(chan event.Event), make(chan struct{})
	p.config.Deliver = func(ev event.Event) {
		if ev.RequestID.Seq == 1 {
			delivering <- ev
			<-proceed
		}
		events <- ev
	}
	at := startFakeBroker(t, "127.0.0.1:0").Addr().String()
	sendRequest(p, at, 1, &event.BrokerHeartbeat{})
	nextEvent(t, delivering)
	sendRequest(p, at, 2, &event.Introduce{})
	c := p.connectionTo(connKey{2, peer.ControlLane})
	c.step() // The request may still have been queued.
	c.reset()
	close(proceed)
	if ev := nextEvent(t, events); ev.RequestID.Seq != 1 {
		t.Errorf("got %v first, want the response to request 1", &ev)
	}
}
