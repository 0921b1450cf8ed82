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

// echo is a question whose answer is itself: a number behind what a request header needs.
type echo uint64

var errOther = errors.New("another number")

func (e echo) Frame(correlation int32) []byte {
	p := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 16, 0, 0, 0, 0}, uint32(correlation))
	return binary.BigEndian.AppendUint64(p, uint64(e))
}

func (e echo) Response(frame []byte) (event.Body, error) {
	if len(frame) != 12 || binary.BigEndian.Uint64(frame[4:]) != uint64(e) {
		return nil, errOther
	}
	return &event.PIDBlock{First: int64(e)}, nil
}

// far is the other end of a connection: net/conn, and an answer to each request.
type far struct {
	*conn.Conn
	open []uint64
	asks map[uint64][]byte
}

func newFar() *far { return &far{Conn: conn.New(1, conn.Limits{}), asks: map[uint64][]byte{}} }

func (f *far) receive(t failer, p []byte) {
	if err := f.Feed(p); err != nil {
		t.Fatalf("the line sends what is no request: %v", err)
	}
	for {
		seq, frame, ok := f.Next()
		if !ok {
			return
		}
		f.open = append(f.open, seq)
		f.asks[seq] = append([]byte{0, 0, 0, 12}, frame[4:]...)
	}
}

// answer answers the open request i, and returns the bytes that may leave.
func (f *far) answer(i int) []byte {
	seq := f.open[i]
	f.open = slices.Delete(f.open, i, i+1)
	f.Response(seq, [][]byte{f.asks[seq]}, nil)
	return slices.Concat(f.Output()...)
}

type failer interface {
	Fatalf(format string, args ...any)
}

// TestLine_EndsEveryQuestionOnce is laws NP-1 and NP-2: whatever becomes of connections, each question gets one event, and an answer is its own.
func TestLine_EndsEveryQuestionOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := New(3, Limits{Asked: 8})
		now, asked, dials := event.Time(0), uint64(0), 0
		var server *far
		var attempt bool
		ends, heard := map[uint64]int{}, map[uint64]int{}
		follow := func() {
			w := l.Wants()
			if w.HangUp {
				server, attempt = nil, false
			}
			if w.Dial {
				if server != nil || attempt {
					t.Fatalf("a second connection")
				}
				attempt, dials = true, dials+1
			}
			if len(w.Send) > 0 {
				if server == nil {
					t.Fatalf("%d bytes for no connection", len(w.Send))
				}
				server.receive(t, w.Send)
				for at := 16; at <= len(w.Send); at += 20 {
					heard[binary.BigEndian.Uint64(w.Send[at-4:])]++
				}
			}
			for _, ev := range l.Answered() {
				if ev.Kind != event.KindResponse || ev.Peer != 3 || ev.To != event.MetadataManager {
					t.Fatalf("event %v", &ev)
				}
				ends[ev.RequestID.Seq]++
				if heard := heard[ev.RequestID.Seq] > 0; ev.Status == event.StatusNotFound && heard || ev.Status == event.StatusIOError && !heard {
					t.Fatalf("question %d ends with status %s; heard: %v", ev.RequestID.Seq, ev.Status, heard)
				}
				if b, ok := ev.Body.(*event.PIDBlock); ok == (ev.Status != event.StatusOK) || ok && b.First != int64(ev.RequestID.Seq) {
					t.Fatalf("question %d got the answer to %d", ev.RequestID.Seq, b.First)
				}
			}
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now += event.Time(rapid.IntRange(0, 3).Draw(t, "rest")) * 100 * event.Millisecond
			switch rapid.IntRange(0, 6).Draw(t, "what") {
			case 0, 1:
				asked++
				l.Ask(now, event.RequestID{Seq: asked}, echo(asked))
			case 2:
				if attempt {
					attempt, server = false, newFar()
					l.Connected()
				}
			case 3:
				if attempt || server != nil {
					attempt, server = false, nil
					l.Ended(now, "because")
				}
			case 4, 5:
				if server != nil && len(server.open) > 0 {
					p := server.answer(rapid.IntRange(0, len(server.open)-1).Draw(t, "which"))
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
				t.Fatalf("a deadline at %s, now is %s", l.NextDeadline(), now)
			}
		}
		l.Close(now)
		follow()
		for seq := uint64(1); seq <= asked; seq++ {
			if ends[seq] != 1 || heard[seq] > 1 {
				t.Fatalf("question %d ended %d times and was sent %d times", seq, ends[seq], heard[seq])
			}
		}
	})
}

// outcome is what became of one question.
func outcome(t *testing.T, l *Line) event.Event {
	t.Helper()
	done := l.Answered()
	if len(done) != 1 {
		t.Fatalf("%d events, want one", len(done))
	}
	return done[0]
}

// TestLine_TellsARefusalAtOnce, and is patient with itself and not with others: NP-3.
func TestLine_TellsARefusalAtOnce(t *testing.T) {
	l, now := New(3, Limits{}), event.Time(0)
	pause := event.Time(0)
	for i := range 8 {
		l.Ask(now, event.RequestID{Seq: uint64(i)}, echo(i))
		if waits := l.NextDeadline() - now; pause > 0 && (l.Wants().Dial || waits != pause) {
			t.Fatalf("attempt %d begins after %s, want %s", i, waits, pause)
		}
		now += pause
		l.Tick(now)
		if !l.Wants().Dial && pause > 0 {
			t.Fatalf("attempt %d does not begin", i)
		}
		l.Ended(now, "refused")
		if ev := outcome(t, l); ev.Status != event.StatusNotFound || l.Reason() != "refused" {
			t.Fatalf("%v because %q", &ev, l.Reason())
		}
		pause = min(max(2*pause, 4*event.Millisecond), 128*event.Millisecond)
	}
}

// TestLine_AfterServing: a connection that has served is made anew at once.
func TestLine_AfterServing(t *testing.T) {
	l, now, server := New(3, Limits{}), event.Time(0), newFar()
	l.Ask(now, event.RequestID{Seq: 1}, echo(1))
	l.Wants()
	l.Connected()
	server.receive(t, l.Wants().Send)
	l.Received(now, server.answer(0))
	if ev := outcome(t, l); ev.Body == nil {
		t.Fatal("no answer")
	}
	l.Ended(now, "restarted")
	l.Ask(now, event.RequestID{Seq: 2}, echo(2))
	if !l.Wants().Dial {
		t.Fatal("it rests")
	}
}

// TestLine_Patience: who does not answer, and who cannot be reached, is given up in time, and the connection with it.
// An answer that takes long to arrive is no silence, as long as some of it comes.
func TestLine_SlowAnswerArrives(t *testing.T) {
	for _, filled := range []bool{false, true} {
		l, f := New(1, Limits{}), newFar()
		l.Ask(0, event.RequestID{Seq: 1}, echo(7))
		l.Ask(0, event.RequestID{Seq: 2}, echo(8))
		l.Wants()
		l.Connected()
		f.receive(t, l.Wants().Send)
		now := event.Time(0)
		for _, b := range append(f.answer(0), f.answer(0)...) {
			now += event.Second
			if l.NextDeadline() <= now || l.Tick(now) {
				t.Fatalf("given up %d s after the question, while the answer comes", now/event.Second)
			}
			if filled {
				l.Space()[0] = b
				l.Filled(now, 1)
			} else {
				l.Received(now, []byte{b})
			}
		}
		if done := l.Answered(); len(done) != 2 || done[1].Status != event.StatusOK {
			t.Errorf("%+v", done)
		}
		l.Ask(now, event.RequestID{Seq: 3}, echo(9))
		f.receive(t, l.Wants().Send)
		l.Received(now, f.answer(0)[:5])
		if now += 2 * event.Second; l.NextDeadline() != now || !l.Tick(now) {
			t.Error("a part that nothing follows is waited for")
		}
	}
}

func TestLine_Patience(t *testing.T) {
	for _, reached := range []bool{false, true} {
		l := New(3, Limits{Timeout: 2 * event.Second, Dial: event.Second})
		l.Ask(0, event.RequestID{Seq: 1}, echo(1))
		l.Wants()
		want := event.Second
		if reached {
			l.Connected()
			want = 2 * event.Second
		}
		if l.NextDeadline() != want {
			t.Fatalf("deadline %s, want %s", l.NextDeadline(), want)
		}
		l.Tick(want - 1)
		if len(l.Answered()) != 0 {
			t.Fatal("too early")
		}
		silent := l.Tick(want)
		if ev := outcome(t, l); ev.Body != nil || !l.Wants().HangUp || silent != reached { // NP-6
			t.Fatalf("%v, silent %v, and the connection stays", &ev, silent)
		}
	}
}

// FuzzLine feeds a stream, in pieces, to a line that has asked something.
func FuzzLine(f *testing.F) {
	f.Add([]byte{0, 0, 0, 12, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1}, uint8(5))
	f.Add([]byte{0, 0, 0xff, 12, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1}, uint8(4))
	f.Add([]byte{0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 1}, uint8(1))
	f.Fuzz(func(t *testing.T, p []byte, piece uint8) {
		l := New(3, Limits{})
		for i := range uint64(3) {
			l.Ask(0, event.RequestID{Seq: i + 1}, echo(i+1))
		}
		l.Wants()
		l.Connected()
		for part := range slices.Chunk(p, int(piece)+1) {
			if piece%2 == 0 {
				l.Received(0, part)
				continue
			}
			for len(part) > 0 && l.Holds() {
				n := copy(l.Space(), part)
				l.Filled(0, n)
				part = part[n:]
			}
		}
		l.Close(0)
		if n := len(l.Answered()); n != 3 {
			t.Fatalf("%d events for three questions after %x", n, p)
		}
	})
}
