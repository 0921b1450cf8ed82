package compare

import (
	"fmt"
	"log/slog"
	"math"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/node/peers"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// idleBrokers registers brokers that only send heartbeats. They let one machine give real controllers the metadata of
// a cluster whose replicas it could not hold.
type idleBrokers struct {
	peers       *peers.Peers
	controllers []string // addresses of nodes 1, 2 and so on
	lastSeq     atomic.Uint64
	calls       sync.Map // channels for responses, by sequence number
	epochs      sync.Map // of the brokers that send heartbeats, by ID
}

// startIdleBrokers registers the brokers with the given IDs.
func startIdleBrokers(t *testing.T, controllers []string, ids []int32) *idleBrokers {
	begun, b := time.Now(), &idleBrokers{controllers: controllers}
	b.peers = peers.New(peers.Config{
		Now: func() event.Time { return event.Time(time.Since(begun)) }, Recover: func() {},
		Log: slog.New(slog.DiscardHandler),
		Deliver: func(ev event.Event) {
			if response, ok := b.calls.LoadAndDelete(ev.RequestID.Seq); ok {
				response.(chan event.Body) <- ev.Body
			}
		},
	})
	t.Cleanup(b.peers.Close)
	// A controller fences a broker that refuses connections, but not one that fails to accept them.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	target.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for tick := time.Tick(500 * time.Millisecond); t.Context().Err() == nil; <-tick {
			b.sendHeartbeats()
		}
	}()
	address := listener.Addr().String()
	for _, id := range ids {
		target.Eventually(t, time.Minute, func() error { return b.register(event.NodeID(id), address) })
	}
	return b
}

func (b *idleBrokers) register(id event.NodeID, address string) error {
	host, port := event.HostPort(address)
	uuid := func(kind byte) (u event.UUID) { copy(u[:], strconv.Itoa(int(id))+string(kind)); return u }
	broker := lifecycle.New(lifecycle.Identity{
		Node: id, Incarnation: uuid('i'), Shards: 1, Endpoints: []event.Endpoint{
			{Name: "PLAINTEXT", Host: host, Port: port}, {Name: event.PeerListener, Host: host, Port: port},
		},
	})
	for i := range b.controllers {
		self := event.Voter{VoterID: event.VoterID{Node: id}, Address: address}
		introduced, ok := (<-b.send(i, &event.Introduce{Self: self})).(*event.Introduced)
		if !ok {
			continue
		}
		request := broker.Registration(introduced.Cluster, []event.UUID{uuid('m'), uuid('s')})
		if r, ok := (<-b.send(i, request)).(*event.RegisterBrokerReply); ok && r.Code == event.CodeNone {
			b.epochs.Store(id, r.Epoch)
			return nil
		}
	}
	return fmt.Errorf("no controller registered broker %d", id)
}

// sendHeartbeats sends to all controllers, so that it need not know the active one.
func (b *idleBrokers) sendHeartbeats() {
	for id, epoch := range b.epochs.Range {
		for i := range b.controllers {
			b.send(i, &event.BrokerHeartbeat{Broker: id.(event.NodeID), Epoch: epoch.(int64), Offset: math.MaxInt64})
		}
	}
}

// send returns a channel for the response of controller i, which is nil after a failure.
func (b *idleBrokers) send(i int, request event.Body) <-chan event.Body {
	seq, response := b.lastSeq.Add(1), make(chan event.Body, 1)
	b.calls.Store(seq, response)
	b.peers.Send(&event.Effect{
		Op: event.OpSendRequest, Peer: event.NodeID(i + 1), Text: b.controllers[i], Body: request,
		RequestID: event.RequestID{Seq: seq},
	})
	return response
}

// silence stops the heartbeats of one broker.
func (b *idleBrokers) silence(id int32) { b.epochs.Delete(event.NodeID(id)) }
