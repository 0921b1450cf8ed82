package netsim

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/resource"
)

func TestFlows_ReaderPushesBack(t *testing.T) {
	link := &resource.Link{Rate: 10 << 20, Queue: 20 * event.Millisecond}
	other, path := &resource.Link{}, &resource.Path{Delay: event.Millisecond}
	c := NewConn(&Config{}, 1)
	c.SetFlows(resource.NewFlow(other, link, path, 0), resource.NewFlow(link, other, path, 0))
	want := bytes.Repeat([]byte("abcdefg"), 300_000)
	c.Send(ToNode, 0, want)
	c.Close(ToNode, 0)
	for now := event.Time(0); now != event.Never; {
		now = c.Transmit(now)
	}
	if waiting := c.Waiting(ToNode); waiting < len(want)/2 {
		t.Errorf("%d of %d bytes wait for a reader that does not read, want most", waiting, len(want))
	}
	var got []byte
	end := Open
	for now := event.Second; now != event.Never && end == Open; now = min(c.Transmit(now), c.NextArrival(ToNode)) {
		got, end = c.Receive(ToNode, now, got)
	}
	if !bytes.Equal(got, want) || end != Closed {
		t.Errorf("got %d bytes and end %d, want the %d that were sent and a close", len(got), end, len(want))
	}
}
