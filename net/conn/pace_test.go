package conn

import (
	"encoding/binary"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A client that never waits gets about half a second of its requests read ahead, at any rate of responses.
func TestPace_ReadsAboutHalfASecondAhead(t *testing.T) {
	const size = 64 << 10
	request := append(binary.BigEndian.AppendUint32(nil, size), make([]byte, size)...)
	for _, perSecond := range []int{10, 100} {
		c := New(1, Limits{InFlight: 1000})
		for seq := range 3 * perSecond {
			c.Pace(event.Time(seq) * event.Second / event.Time(perSecond))
			for c.WantRead() {
				if err := c.Feed(request); err != nil {
					t.Fatal(err)
				}
				c.Next()
			}
			c.Respond(uint64(seq), nil, nil)
			c.Output()
		}
		if got, most := c.InFlight(), perSecond*6/10+minPacedBytes/size; got < perSecond/4 || got > most {
			t.Errorf("%d responses a second: %d requests are unanswered, want %d to %d",
				perSecond, got, perSecond/4, most)
		}
	}
}
