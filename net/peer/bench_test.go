package peer

import (
	"encoding/binary"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// anything is a question whose answer may be what it likes.
type anything struct{}

func (anything) Frame(correlation int32) []byte { return echo(0).Frame(correlation) }

func (anything) Response([]byte) (event.Body, error) { return &event.PIDBlock{}, nil }

// BenchmarkLine_LargeAnswers receives answers of 4 MiB from a socket that has 256 KiB at a time.
func BenchmarkLine_LargeAnswers(b *testing.B) {
	const size, piece = 4 << 20, 256 << 10
	l, answer := New(3, Limits{}), make([]byte, 4+size)
	binary.BigEndian.PutUint32(answer, size)
	l.Ask(0, event.RequestID{}, anything{})
	l.Wants()
	l.Connected()
	b.SetBytes(size)
	b.ReportAllocs()
	for i := int32(1); b.Loop(); i++ {
		binary.BigEndian.PutUint32(answer[4:], uint32(i))
		for rest := answer; len(rest) > 0; {
			n := copy(l.Space(), rest[:min(piece, len(rest))])
			l.Filled(0, n)
			rest = rest[n:]
		}
		if len(l.Answered()) != 1 {
			b.Fatal(l.Reason())
		}
		l.Ask(0, event.RequestID{}, anything{})
		l.Wants()
	}
}
