package peer

import (
	"encoding/binary"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// acceptAny is a request that accepts any response.
type acceptAny struct{}

func (acceptAny) Frame(correlation int32) []byte { return echo(0).Frame(correlation) }

func (acceptAny) Response([]byte) (event.Body, error) { return &event.PIDBlock{}, nil }

// BenchmarkClient_LargeResponses receives 4 MiB responses in reads of 256 KiB.
func BenchmarkClient_LargeResponses(b *testing.B) {
	const size, piece = 4 << 20, 256 << 10
	l, response := New(3, Limits{}), make([]byte, 4+size)
	binary.BigEndian.PutUint32(response, size)
	l.Send(0, event.RequestID{}, acceptAny{})
	l.TakeActions()
	l.Connected()
	b.SetBytes(size)
	b.ReportAllocs()
	for i := int32(1); b.Loop(); i++ {
		binary.BigEndian.PutUint32(response[4:], uint32(i))
		for rest := response; len(rest) > 0; {
			n := copy(l.Space(), rest[:min(piece, len(rest))])
			l.Filled(0, n)
			rest = rest[n:]
		}
		if len(l.TakeCompleted()) != 1 {
			b.Fatal(l.Reason())
		}
		l.Send(0, event.RequestID{}, acceptAny{})
		l.TakeActions()
	}
}
