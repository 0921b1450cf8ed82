package node

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
)

var brokerOne = event.BrokerID{Node: 1}

func TestIdentifyPeer_ReplicaFetchGoesToItsShard(t *testing.T) {
	s := startTestNode(t, 1, freeAddress(t), nil)
	cs := newClients(1, 4, nil)
	for shard, want := range map[uint8]int{0: 0, 1: 1, 3: 3, 6: 2} {
		frame := api.NewPeerRequest(event.RequestID{}, &event.ReplicaFetch{Node: 2, To: shard, Session: 1}).Frame(1)
		near, far := net.Pipe()
		go func() {
			far.Write(api.EncodeHello(event.Hello{To: brokerOne}))
			io.ReadFull(far, api.EncodeHelloResponse(brokerOne))
			far.Write(frame)
		}()
		c, err := s.identifyPeer(near)
		if err != nil || !bytes.Equal(c.head, frame) {
			t.Fatalf("shard %d: the first request was not kept: %v", shard, err)
		}
		cs.add(c, func() {})
		if cs.workerOf(c.id) != want {
			t.Errorf("shard %d: got worker %d, want %d", shard, cs.workerOf(c.id), want)
		}
	}
}

// An older broker sends the same votes and fetches, but no Hello.
func TestIdentifyPeer_RefusesRequestsWithoutHello(t *testing.T) {
	s := startTestNode(t, 1, freeAddress(t), nil)
	for _, request := range []event.Body{&event.Packet{Message: event.Vote{}}, &event.ReplicaFetch{Session: 1}} {
		near, far := net.Pipe()
		go far.Write(api.NewPeerRequest(event.RequestID{}, request).Frame(1))
		if _, err := s.identifyPeer(near); err == nil || !strings.Contains(err.Error(), api.OlderBrokerRemedy) {
			t.Errorf("%T: got %v, want an error with the remedy", request, err)
		}
		near.Close()
	}
}

// A first request succeeds, so that there is a connection that either side could keep.
func TestPeers_RefuseTheWrongBroker(t *testing.T) {
	a, b := event.UUID{1}, event.UUID{2}
	for name, c := range map[string]struct {
		before, after func(from, to *testNode)
		node          event.NodeID
	}{
		"another node": {func(_, _ *testNode) {}, func(_, _ *testNode) {}, 3},
		"the sender joins another cluster": {
			func(_, to *testNode) { to.peers.SetCluster(a) }, func(from, _ *testNode) { from.peers.SetCluster(b) }, 2,
		},
		"the receiver joins another cluster": {
			func(from, _ *testNode) { from.peers.SetCluster(a) }, func(_, to *testNode) { to.peers.SetCluster(b) }, 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			at := freeAddress(t)
			from, to := startTestNode(t, 1, freeAddress(t), nil), startTestNode(t, 2, at, replyEmpty)
			c.before(from, to)
			from.send(2, at, 1, &event.BrokerHeartbeat{Broker: 1})
			if ev := from.nextEvent(); ev.Body == nil {
				t.Fatalf("got %v, want a response", &ev)
			}
			to.nextEvent()

			c.after(from, to)
			for seq := uint64(2); from.peers.AddressProblem() == ""; seq++ {
				from.send(c.node, at, seq, &event.BrokerHeartbeat{Broker: 1})
				if ev := from.nextEvent(); ev.Body != nil || seq == 1000 {
					t.Fatalf("request %d: got %v, want a failure that names the broker", seq, &ev)
				}
				time.Sleep(10 * time.Millisecond)
			}
			_, err := from.peers.DialAs(t.Context(), c.node, at, &event.Identity{Principal: "User:a"})
			if !errors.Is(err, api.ErrWrongBroker) || !strings.Contains(err.Error(), "has reached broker 2") {
				t.Errorf("a connection for a client: got %v, want the broker that responded", err)
			}
			if len(to.received) > 0 {
				t.Errorf("the wrong broker received %v", new(to.nextEvent()))
			}
		})
	}
}
