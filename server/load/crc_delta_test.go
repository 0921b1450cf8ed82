package load

import (
	"testing"

	"github.com/highwater-log/highwater/core/record"
	"pgregory.net/rapid"
)

func TestCRCDelta_MatchesFullChecksum(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := rapid.SliceOfN(rapid.Byte(), 40, 3000).Draw(t, "message")
		var positions []int
		for range rapid.IntRange(1, 3).Draw(t, "runs") {
			at := rapid.IntRange(0, len(m)-8).Draw(t, "position")
			for i := range 8 {
				positions = append(positions, at+i)
			}
		}
		before := record.Checksum(m)
		d := newCRCDelta(m, positions)
		crc := before
		if record.Checksum(m) != before {
			t.Fatal("newCRCDelta modified the message")
		}
		for range 5 {
			run := rapid.IntRange(0, len(positions)/8-1).Draw(t, "run")
			crc = d.put(m, crc, 8*run, rapid.SliceOfN(rapid.Byte(), 8, 8).Draw(t, "bytes"))
			if want := record.Checksum(m); crc != want {
				t.Fatalf("got checksum %08x, want %08x", crc, want)
			}
		}
	})
}
