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
		c.Pace(0)
		for seq := range 3 * perSecond {
			for c.WantRead() {
				if err := c.Feed(request); err != nil {
					t.Fatal(err)
				}
				c.Next()
			}
			c.Respond(uint64(seq), nil, nil)
			c.Pace(event.Time(seq) * event.Second / event.Time(perSecond))
			c.Output()
		}
		if got, most := c.InFlight(), perSecond*6/10+minPacedBytes/size; got < perSecond/4 || got > most {
			t.Errorf("%d responses a second: %d requests are unanswered, want %d to %d",
				perSecond, got, perSecond/4, most)
		}
	}
}

// With many clients, each may get a response only every few seconds. One large request then exceeds its share.
func TestPace_HoldsOneRequestOfASlowlyServedClient(t *testing.T) {
	const size = 400 << 10
	request := append(binary.BigEndian.AppendUint32(nil, size), make([]byte, size)...)
	c := New(1, Limits{})
	c.Pace(0)
	for seq := range 5 {
		for c.WantRead() {
			if err := c.Feed(request); err != nil {
				t.Fatal(err)
			}
			c.Next()
		}
		if rate, limits := c.PacedRate(); c.InFlight() != 1 || !limits || rate > size/4 {
			t.Fatalf("got %d unanswered requests at %d bytes a second (limits=%t), want 1 at no more than %d",
				c.InFlight(), rate, limits, size/4)
		}
		c.Respond(uint64(seq), nil, nil)
		c.Pace(event.Time(seq+1) * 4 * event.Second)
		c.Output()
	}
}
