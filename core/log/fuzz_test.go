package log

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzDecode fuzzes the log state stored in checkpoints.
func FuzzDecode(f *testing.F) {
	l := New(settings, 3)
	l.Append(header(3, 5, 100, 0, 7))
	f.Add(l.AppendTo(nil))
	l.Roll()
	l.Append(header(5, 9, 300, 4, 8))
	l.Flush(l.End())
	l.AdvanceStart(4)
	f.Add(l.AppendTo(nil))
	state := fuzz.Decoder[*Log]{
		Decode: func(p []byte) (*Log, error) { l, _, err := Decode(settings, p); return l, err },
		Encode: func(l *Log) []byte { return l.AppendTo(nil) },
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		l, ok := state.Check(t, p)
		if !ok {
			return
		}
		if n := l.BytesBetween(l.Start(), l.End()); n < 0 || n == 0 && l.Start() < l.End() {
			t.Fatalf("%d bytes in [%d, %d)", n, l.Start(), l.End())
		}
		if epoch, end := l.EndOffsetFor(l.LastEpoch()); epoch != l.LastEpoch() || epoch >= 0 && end != l.End() {
			t.Fatalf("last epoch %d ends at %d, want %d", epoch, end, l.End())
		}
		l.NeedsRoll(1, 1)
		l.AdvanceStart(l.End())
	})
}
