package peer

import (
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/conn"
)

// echo is a request with a number that the response must repeat.
type echo uint64

var errWrongNumber = errors.New("response has the wrong number")

func (e echo) Frame(correlation int32) []byte {
	p := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 16, 0, 0, 0, 0}, uint32(correlation))
	return binary.BigEndian.AppendUint64(p, uint64(e))
}

func (e echo) Response(frame []byte) (event.Body, error) {
	if len(frame) != 12 || binary.BigEndian.Uint64(frame[4:]) != uint64(e) {
		return nil, errWrongNumber
	}
	return &event.PIDBlock{First: int64(e)}, nil
}

// echoServer is the remote end of a connection, built on net/conn.
type echoServer struct {
	*conn.Conn
	open      []uint64
	responses map[uint64][]byte
}

func newEchoServer() *echoServer {
	return &echoServer{Conn: conn.New(1, conn.Limits{}), responses: map[uint64][]byte{}}
}

func (f *echoServer) receive(t failer, p []byte) {
	if err := f.Feed(p); err != nil {
		t.Fatalf("the client sent an invalid frame: %v", err)
	}
	for {
		seq, frame, ok := f.Next()
		if !ok {
			return
		}
		f.open = append(f.open, seq)
		f.responses[seq] = append([]byte{0, 0, 0, 12}, frame[4:]...)
	}
}

// respond answers the i-th open request and returns the bytes that are ready to send.
func (f *echoServer) respond(i int) []byte {
	seq := f.open[i]
	f.open = slices.Delete(f.open, i, i+1)
	f.Respond(seq, [][]byte{f.responses[seq]}, nil)
	return slices.Concat(f.Output()...)
}

type failer interface {
	Fatalf(format string, args ...any)
}

// NP-1, NP-2: under any connection failures, each request is sent at most once and yields one event, with the
// matching response if any.
func TestClient_CompletesEveryRequestOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		unordered := rapid.Bool().Draw(t, "unordered")
		l := New(3, Limits{MaxPending: 8, Unordered: unordered})
		now, sent, dials := event.Time(0), uint64(0), 0
		var server *echoServer
		var attempt bool
		ends, received := map[uint64]int{}, map[uint64]int{}
		follow := func() {
			w := l.TakeActions()
			if w.Disconnect {
				server, attempt = nil, false
			}
			if w.Dial {
				if server != nil || attempt {
					t.Fatalf("dial while already connected or dialing")
				}
				attempt, dials = true, dials+1
			}
			if len(w.Send) > 0 {
				if server == nil {
					t.Fatalf("sent %d bytes while disconnected", len(w.Send))
				}
				server.receive(t, w.Send)
				for at := 16; at <= len(w.Send); at += 20 {
					received[binary.BigEndian.Uint64(w.Send[at-4:])]++
				}
			}
			for _, ev := range l.TakeCompleted() {
				if ev.Kind != event.KindResponse || ev.Peer != 3 || ev.To != event.MetadataManager {
					t.Fatalf("unexpected event %v", &ev)
				}
				ends[ev.RequestID.Seq]++
				if received := received[ev.RequestID.Seq] > 0; ev.Status == event.StatusNotFound && received ||
					ev.Status == event.StatusIOError && !received {
					t.Fatalf("request %d has status %s, but received by the server = %v",
						ev.RequestID.Seq, ev.Status, received)
				}
				if b, ok := ev.Body.(*event.PIDBlock); ok == (ev.Status != event.StatusOK) ||
					ok && b.First != int64(ev.RequestID.Seq) {
					t.Fatalf("request %d got the response to %d", ev.RequestID.Seq, b.First)
				}
			}
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now += event.Time(rapid.IntRange(0, 3).Draw(t, "rest")) * 100 * event.Millisecond
			switch rapid.IntRange(0, 6).Draw(t, "what") {
			case 0, 1:
				sent++
				l.Send(now, event.RequestID{Seq: sent}, echo(sent))
			case 2:
				if attempt {
					attempt, server = false, newEchoServer()
					server.Conn = conn.New(1, conn.Limits{Unordered: unordered})
					l.Connected()
				}
			case 3:
				if attempt || server != nil {
					attempt, server = false, nil
					l.Disconnected(now, "because")
				}
			case 4, 5:
				if server != nil && len(server.open) > 0 {
					p := server.respond(rapid.IntRange(0, len(server.open)-1).Draw(t, "which"))
					cut := rapid.IntRange(0, len(p)).Draw(t, "cut")
					l.Received(now, p[:cut])
					l.Received(now, p[cut:])
				}
			case 6:
				if server != nil && rapid.IntRange(0, 9).Draw(t, "noise") == 0 {
					l.Received(now, rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "bytes"))
				}
			}
			follow()
			l.Tick(now)
			follow()
			if l.NextDeadline() <= now {
				t.Fatalf("NextDeadline = %s, want after %s", l.NextDeadline(), now)
			}
		}
		l.Close(now)
		follow()
		for seq := uint64(1); seq <= sent; seq++ {
			if ends[seq] != 1 || received[seq] > 1 {
				t.Fatalf("request %d completed %d times and was sent %d times, want 1 and at most 1",
					seq, ends[seq], received[seq])
			}
		}
	})
}

// onlyEvent returns the client's single completed event.
func onlyEvent(t *testing.T, l *Client) event.Event {
	t.Helper()
	done := l.TakeCompleted()
	if len(done) != 1 {
		t.Fatalf("%d events, want one", len(done))
	}
	return done[0]
}

// NP-3: a refused connection fails its requests immediately, and later attempts back off.
func TestClient_BacksOffAfterDialFailure(t *testing.T) {
	l, now := New(3, Limits{}), event.Time(0)
	backoff := event.Time(0)
	for i := range 8 {
		l.Send(now, event.RequestID{Seq: uint64(i)}, echo(i))
		if waits := l.NextDeadline() - now; backoff > 0 && (l.TakeActions().Dial || waits != backoff) {
			t.Fatalf("attempt %d begins after %s, want %s", i, waits, backoff)
		}
		now += backoff
		l.Tick(now)
		if !l.TakeActions().Dial && backoff > 0 {
			t.Fatalf("attempt %d did not dial", i)
		}
		l.Refused(now, "refused")
		if ev := onlyEvent(t, l); ev.Status != event.StatusNotFound || !ev.Refused || l.Reason() != "refused" {
			t.Fatalf("got %v with reason %q, want StatusNotFound and refused", &ev, l.Reason())
		}
		backoff = min(max(2*backoff, 4*event.Millisecond), 128*event.Millisecond)
	}
}

// A connection that delivered a response is re-established without backoff.
func TestClient_ReconnectsWithoutBackoff(t *testing.T) {
	l, now, server := New(3, Limits{}), event.Time(0), newEchoServer()
	l.Send(now, event.RequestID{Seq: 1}, echo(1))
	l.TakeActions()
	l.Connected()
	server.receive(t, l.TakeActions().Send)
	l.Received(now, server.respond(0))
	if ev := onlyEvent(t, l); ev.Body == nil {
		t.Fatal("got no response")
	}
	l.Disconnected(now, "restarted")
	l.Send(now, event.RequestID{Seq: 2}, echo(2))
	if !l.TakeActions().Dial {
		t.Fatal("the client backed off, want an immediate dial")
	}
}

// A slow response does not time out as long as bytes keep arriving.
func TestClient_SlowResponse(t *testing.T) {
	for _, filled := range []bool{false, true} {
		l, f := New(1, Limits{}), newEchoServer()
		l.Send(0, event.RequestID{Seq: 1}, echo(7))
		l.Send(0, event.RequestID{Seq: 2}, echo(8))
		l.TakeActions()
		l.Connected()
		f.receive(t, l.TakeActions().Send)
		now := event.Time(0)
		for _, b := range append(f.respond(0), f.respond(0)...) {
			now += event.Second
			if l.NextDeadline() <= now || l.Tick(now) {
				t.Fatalf("timed out after %d s while the response was arriving", now/event.Second)
			}
			if filled {
				l.Space()[0] = b
				l.Filled(now, 1)
			} else {
				l.Received(now, []byte{b})
			}
		}
		if done := l.TakeCompleted(); len(done) != 2 || done[1].Status != event.StatusOK {
			t.Errorf("%+v", done)
		}
		l.Send(now, event.RequestID{Seq: 3}, echo(9))
		f.receive(t, l.TakeActions().Send)
		l.Received(now, f.respond(0)[:5])
		now += 2 * event.Second
		if l.NextDeadline() != now || !l.Tick(now) {
			t.Error("a stalled partial response did not time out")
		}
	}
}

func TestClient_Timeouts(t *testing.T) {
	for _, reached := range []bool{false, true} {
		l := New(3, Limits{Timeout: 2 * event.Second, Dial: event.Second})
		l.Send(0, event.RequestID{Seq: 1}, echo(1))
		l.TakeActions()
		want := event.Second
		if reached {
			l.Connected()
			want = 2 * event.Second
		}
		if l.NextDeadline() != want {
			t.Fatalf("deadline %s, want %s", l.NextDeadline(), want)
		}
		l.Tick(want - 1)
		if len(l.TakeCompleted()) != 0 {
			t.Fatal("the request failed before its deadline")
		}
		timedOut := l.Tick(want)
		if ev := onlyEvent(t, l); ev.Body != nil || !l.TakeActions().Disconnect || timedOut != reached { // NP-6
			t.Fatalf("got %v, Tick = %v, want a failure and a disconnect", &ev, timedOut)
		}
	}
}

// A request that was queued during a dial gets a dial of its own if that one times out.
func TestClient_DialTimeoutSparesLaterRequests(t *testing.T) {
	l, server := New(3, Limits{}), newEchoServer()
	l.Send(0, event.RequestID{Seq: 1}, echo(1))
	l.Send(900*event.Millisecond, event.RequestID{Seq: 2}, echo(2))
	l.TakeActions()
	l.Tick(event.Second)
	if ev := onlyEvent(t, l); ev.RequestID.Seq != 1 || ev.Status != event.StatusNotFound {
		t.Fatalf("got %v, want StatusNotFound for request 1", &ev)
	}
	now := l.NextDeadline()
	l.Tick(now)
	if !l.TakeActions().Dial {
		t.Fatalf("no dial at %s", now)
	}
	l.Connected()
	server.receive(t, l.TakeActions().Send)
	l.Received(now, server.respond(0))
	if ev := onlyEvent(t, l); ev.RequestID.Seq != 2 || ev.Body == nil {
		t.Errorf("got %v, want the response to request 2", &ev)
	}
}

// FuzzClient feeds a fragmented byte stream to a client with pending requests.
func FuzzClient(f *testing.F) {
	f.Add([]byte{0, 0, 0, 12, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1}, uint8(5))
	f.Add([]byte{0, 0, 0xff, 12, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1}, uint8(4))
	f.Add([]byte{0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 1}, uint8(1))
	f.Fuzz(func(t *testing.T, p []byte, piece uint8) {
		l := New(3, Limits{})
		for i := range uint64(3) {
			l.Send(0, event.RequestID{Seq: i + 1}, echo(i+1))
		}
		l.TakeActions()
		l.Connected()
		for part := range slices.Chunk(p, int(piece)+1) {
			if piece%2 == 0 {
				l.Received(0, part)
				continue
			}
			for len(part) > 0 && l.Active() {
				n := copy(l.Space(), part)
				l.Filled(0, n)
				part = part[n:]
			}
		}
		l.Close(0)
		if n := len(l.TakeCompleted()); n != 3 {
			t.Fatalf("got %d events after %x, want 3", n, p)
		}
	})
}
