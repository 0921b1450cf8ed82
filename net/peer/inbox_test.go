package peer

import (
	"bytes"
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

// keeps is a question that keeps its answer.
type keeps struct{ answer *[]byte }

func (keeps) Frame(correlation int32) []byte { return echo(0).Frame(correlation) }

func (k keeps) Response(frame []byte) (event.Body, error) {
	*k.answer = frame
	return &event.PIDBlock{}, nil
}

// lender is memory that spoils what is given back, and knows what is not.
type lender struct{ out map[*byte]bool }

func (m *lender) Take(size int) []byte {
	b := make([]byte, size+size/3)
	m.out[&b[0]] = true
	return b
}

func (m *lender) Give(b []byte) {
	if !m.out[&b[0]] {
		panic("given back twice")
	}
	delete(m.out, &b[0])
	for i := range b {
		b[i] = 0xdb
	}
}

// receive hands a line a part of p as a socket would, or as a copy, and returns the rest.
func receive(t *rapid.T, l *Line, p []byte) []byte {
	n := rapid.IntRange(1, len(p)).Draw(t, "piece")
	if rapid.Bool().Draw(t, "copied") {
		l.Received(0, p[:n])
		return p[n:]
	}
	n = copy(l.Space(), p[:n])
	l.Filled(0, n)
	return p[n:]
}

// TestLine_AnswersOfAnySize arrive as they were sent, in whatever pieces, and nobody writes to them any more (NP-5). On their way they take no
// more memory than NP-4 allows.
func TestLine_AnswersOfAnySize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		memory := &lender{out: map[*byte]bool{}}
		l := New(3, Limits{Memory: memory})
		var stream []byte
		var want, got [][]byte
		sizes := rapid.SliceOfN(rapid.OneOf(rapid.IntRange(4, 40), rapid.IntRange(4, 40<<10), rapid.IntRange(4, 1<<20)), 1, 5).Draw(t, "sizes")
		for i, size := range sizes {
			answer := bytes.Repeat([]byte{byte(i + 1)}, size)
			binary.BigEndian.PutUint32(answer, uint32(i+1))
			stream = append(binary.BigEndian.AppendUint32(stream, uint32(size)), answer...)
			want, got = append(want, answer), append(got, nil)
		}
		for i := range got {
			l.Ask(0, event.RequestID{}, keeps{&got[i]})
		}
		l.Wants()
		l.Connected()
		for len(stream) > 0 {
			stream = receive(t, l, stream)
			in := &l.inbox
			if room, most := cap(in.answer), max(growth*(len(in.answer)+1), in.last, shelfSize); room > most {
				t.Fatalf("NP-4: room for %d bytes, %d are there, and the last answer had %d", room, len(in.answer), in.last)
			}
		}
		done := l.Answered()
		if len(done) != len(want) {
			t.Fatalf("%d answers of %d: %s", len(done), len(want), l.Reason())
		}
		for i := range want {
			if !bytes.Equal(got[i], want[i]) {
				t.Fatalf("answer %d of %d bytes arrives as %d others", i, len(want[i]), len(got[i]))
			}
			if lent := done[i].Data; lent != nil {
				memory.Give(lent)
			}
		}
		if len(memory.out) > 0 {
			t.Fatalf("%d pieces of memory are not given back", len(memory.out))
		}
	})
}

// TestLane: streams of replicas have a lane for each pair of shards, and everything else has one for all.
func TestLane(t *testing.T) {
	seen := map[Lane]event.Body{}
	bodies := []event.Body{
		&event.BrokerHeartbeat{}, &event.Packet{Message: event.QuorumFetch{}}, &event.Forward{Request: &event.AlterPartition{}},
		&event.ReplicaFetch{}, &event.ReplicaFetch{To: 1}, &event.ReplicaFetch{From: 1}, &event.ReplicaFetch{From: 255, To: 255},
	}
	for _, body := range bodies {
		lane := LaneOf(body)
		if other, ok := seen[lane]; ok {
			t.Errorf("%+v and %+v share the lane %s", body, other, lane)
		}
		seen[lane] = body
		_, stream := body.(*event.ReplicaFetch)
		if stream && (!lane.Prompt() || lane.Timeout() != 2*event.Second) {
			t.Errorf("%s: prompt %v, patient for %s", lane, lane.Prompt(), lane.Timeout())
		}
	}
	if got := Replicas(3, 7).String(); got != "replicas of shard 3 from shard 7" {
		t.Error(got)
	}
}
