package peer

import (
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/conn"
)

// replicaLink is both ends of a replication lane.
type replicaLink struct {
	t      *testing.T
	client *Client
	server *echoServer
	now    event.Time
	sent   uint64
}

// newReplicaLink returns a lane with n pending requests, whose correlation IDs wrap around.
func newReplicaLink(t *testing.T, n int) *replicaLink {
	limits := ReplicaLane(0).Limits()
	l := &replicaLink{t: t, client: New(3, limits), server: newEchoServer()}
	l.server.Conn = conn.New(1, conn.Limits{InFlight: limits.MaxPending, Unordered: limits.Unordered})
	l.client.next = math.MaxInt32 - 2
	l.send()
	l.client.Connected()
	for range n - 1 {
		l.send()
	}
	return l
}

func (l *replicaLink) send() {
	l.client.Send(l.now, event.RequestID{Seq: l.sent}, echo(l.sent))
	l.sent++
	l.server.receive(l.t, l.client.TakeActions().Send)
}

// respondToNewest delivers the response to the newest open request after delay.
func (l *replicaLink) respondToNewest(delay event.Time) {
	l.now += delay
	if l.client.Tick(l.now) {
		l.t.Fatalf("the lane timed out at %s, although responses arrive", l.now)
	}
	l.client.Received(l.now, l.server.respond(len(l.server.open)-1))
}

// NP-7: the most fetches that a broker can have pending are answered in reverse, over a very slow link.
func TestUnordered_SlowLinkDoesNotTimeOut(t *testing.T) {
	const n = 32 * 255
	l := newReplicaLink(t, n)
	for want := n - 1; want >= 0; want-- {
		l.respondToNewest(event.Second)
		if ev := onlyEvent(t, l.client); ev.Body == nil || ev.RequestID.Seq != uint64(want) {
			t.Fatalf("got %v, want the response to request %d", &ev, want)
		}
	}
}

func TestUnordered_SkippedRequestFails(t *testing.T) {
	l := newReplicaLink(t, 1)
	for l.client.Active() && l.now < 3*event.Second {
		l.send()
		l.respondToNewest(100 * event.Millisecond)
	}
	done := l.client.TakeCompleted()
	last := done[len(done)-1]
	if len(done) != int(l.sent) || last.RequestID.Seq != 0 || last.Status != event.StatusIOError ||
		l.now < 2*event.Second {
		t.Errorf("got %d events at %s, ending with %v; want %d, and the failure of request 0 after 2s to 3s",
			len(done), l.now, &last, l.sent)
	}
}

func TestUnordered_HungPeerTimesOut(t *testing.T) {
	l := newReplicaLink(t, 2)
	l.respondToNewest(event.Millisecond)
	want := l.now + 2*event.Second
	l.now += event.Second
	l.send()
	if got := l.client.NextDeadline(); got != want || !l.client.Tick(want) {
		t.Errorf("got the deadline %s, want a timeout at %s", got, want)
	}
}

func TestUnordered_RepeatedResponseDisconnects(t *testing.T) {
	l := newReplicaLink(t, 3)
	response := l.server.respond(1)
	l.client.Received(0, response)
	l.client.Received(0, response)
	if done := l.client.TakeCompleted(); l.client.Active() || len(done) != 3 {
		t.Errorf("got Active %v and %d events, want false and 3", l.client.Active(), len(done))
	}
}
