package peer

import (
	"bytes"
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

// capture is a request that saves its response frame.
type capture struct{ response *[]byte }

func (capture) Frame(correlation int32) []byte { return echo(0).Frame(correlation) }

func (k capture) Response(frame []byte) (event.Body, error) {
	*k.response = frame
	return &event.PIDBlock{}, nil
}

// trackingPool tracks outstanding buffers and overwrites returned ones.
type trackingPool struct{ out map[*byte]bool }

func (m *trackingPool) Take(size int) []byte {
	b := make([]byte, size+size/3)
	m.out[&b[0]] = true
	return b
}

func (m *trackingPool) Give(b []byte) {
	if !m.out[&b[0]] {
		panic("buffer returned twice")
	}
	delete(m.out, &b[0])
	for i := range b {
		b[i] = 0xdb
	}
}

// receive passes a random prefix of p to the client, through Received or Space, and returns the rest.
func receive(t *rapid.T, l *Client, p []byte) []byte {
	n := rapid.IntRange(1, len(p)).Draw(t, "piece")
	if rapid.Bool().Draw(t, "copied") {
		l.Received(0, p[:n])
		return p[n:]
	}
	n = copy(l.Space(), p[:n])
	l.Filled(0, n)
	return p[n:]
}

// Responses arrive intact however they are split, are not modified afterwards (NP-5), and stay within the memory
// bound (NP-4).
func TestClient_ResponsesOfAnySize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		memory := &trackingPool{out: map[*byte]bool{}}
		l := New(3, Limits{Memory: memory})
		var stream []byte
		var want, got [][]byte
		sizes := rapid.SliceOfN(rapid.OneOf(rapid.IntRange(4, 40), rapid.IntRange(4, 40<<10), rapid.IntRange(4, 1<<20)),
			1, 5).Draw(t, "sizes")
		for i, size := range sizes {
			response := bytes.Repeat([]byte{byte(i + 1)}, size)
			binary.BigEndian.PutUint32(response, uint32(i+1))
			stream = append(binary.BigEndian.AppendUint32(stream, uint32(size)), response...)
			want, got = append(want, response), append(got, nil)
		}
		for i := range got {
			l.Send(0, event.RequestID{}, capture{&got[i]})
		}
		l.TakeActions()
		l.Connected()
		for len(stream) > 0 {
			stream = receive(t, l, stream)
			in := &l.inbox
			if capacity, limit := cap(in.response),
				max(growth*(len(in.response)+1), in.last, scratchSize); capacity > limit {
				t.Fatalf("NP-4: capacity %d for %d received bytes; the previous response had %d",
					capacity, len(in.response), in.last)
			}
		}
		done := l.TakeCompleted()
		if len(done) != len(want) {
			t.Fatalf("got %d responses, want %d: %s", len(done), len(want), l.Reason())
		}
		for i := range want {
			if !bytes.Equal(got[i], want[i]) {
				t.Fatalf("response %d differs: sent %d bytes, received %d", i, len(want[i]), len(got[i]))
			}
			if pooled := done[i].Data; pooled != nil {
				memory.Give(pooled)
			}
		}
		if len(memory.out) > 0 {
			t.Fatalf("%d buffers were not returned", len(memory.out))
		}
	})
}

// Each traffic class has its own lane, and replica fetches have one per leader shard.
func TestLane(t *testing.T) {
	seen := map[Lane]event.Body{}
	bodies := []event.Body{
		&event.BrokerHeartbeat{}, &event.Packet{Message: event.QuorumFetch{}}, &event.Forward{
			Request: &event.AlterPartition{},
		},
		&event.Forward{Request: &event.ElectLeaders{}},
		&event.ReplicaFetch{}, &event.ReplicaFetch{To: 1}, &event.ReplicaFetch{CatchUp: true}, &event.ReplicaFetch{
			From: 255, To: 255,
		},
	}
	for _, body := range bodies {
		lane := LaneOf(body)
		if other, ok := seen[lane]; ok {
			t.Errorf("%+v and %+v share the lane %s", body, other, lane)
		}
		seen[lane] = body
		_, isFetch := body.(*event.ReplicaFetch)
		if isFetch && (!lane.DetectsFailure() || lane.Timeout() != 2*event.Second) {
			t.Errorf("%s: got DetectsFailure %v, timeout %s, want true, 2s",
				lane, lane.DetectsFailure(), lane.Timeout())
		}
	}
	if got := LaneOf(&event.Forward{Request: &event.AlterPartitionReassignments{}}); got != HandoverLane {
		t.Errorf("a reassignment has the lane %s, want %s", got, HandoverLane)
	}
	if got := ReplicaLane(7).String(); got != "replica fetches from shard 7" {
		t.Error(got)
	}
}
