package node

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
)

func TestIdentifyPeer_ReplicaFetchGoesToItsShard(t *testing.T) {
	s := startTestNode(t, 1, freeAddress(t), nil)
	cs := newClients(1, 4, nil)
	for shard, want := range map[uint8]int{0: 0, 1: 1, 3: 3, 6: 2} {
		frame := api.NewPeerRequest(event.RequestID{}, &event.ReplicaFetch{Node: 2, To: shard, Session: 1}).Frame(1)
		near, far := net.Pipe()
		go func() {
			far.Write(api.EncodeHello(nil))
			io.ReadFull(far, []byte(api.HelloAccepted))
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
