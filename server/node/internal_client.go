package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/retry"
)

// InternalSeed is the bootstrap address for DialInternal and DialAs. It stands for this broker.
const InternalSeed = "local.invalid:9092"

// DialInternal connects a Kafka client in this process to a broker of the cluster, with the broker's own identity. It
// needs no client listener and no credentials: it reaches this broker through memory, and the others through their
// inter-broker listeners. address is InternalSeed or an address from a response on such a connection. A connection to
// another broker closes once that broker is fenced, so that a broker that hangs does not hold up the client.
func (s *Server) DialInternal(ctx context.Context, network, address string) (net.Conn, error) {
	return s.DialAs(event.BrokerPrincipal, "127.0.0.1")(ctx, network, address)
}

// DialAs returns a function like DialInternal for a principal (TYPE:NAME) that the caller has authenticated, at the IP
// address host. Brokers treat the requests as that client's.
func (s *Server) DialAs(principal, host string) func(ctx context.Context, network, address string) (net.Conn, error) {
	client := &event.Identity{Listener: event.PeerListener, Principal: principal, Host: host}
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		node := s.brokerAt(address)
		switch node {
		case event.NoNode:
			return nil, &net.OpError{Op: "dial", Err: fmt.Errorf("no broker is registered at %s", address)}
		case event.NodeID(s.config.NodeID):
			near, far := net.Pipe()
			if !s.start(newDelegatedConnection(far, s, client)) {
				return nil, &net.OpError{Op: "dial", Err: errors.New("the broker is stopping or at max.connections")}
			}
			return near, nil
		}
		if s.isFenced(node) {
			return nil, &net.OpError{Op: "dial", Err: fmt.Errorf("broker %d at %s is fenced", node, address)}
		}
		socket, err := s.peers.DialAs(ctx, node, address, client)
		if err != nil {
			return nil, err
		}
		return closeWhen(socket, func() bool { return s.isFenced(node) }), nil
	}
}

// isFenced reports whether node is fenced or no longer registered. Without metadata, no node is known to be.
func (s *Server) isFenced(node event.NodeID) bool {
	image := s.loops[0].image.Load()
	if image == nil {
		return false
	}
	b := image.Broker(node)
	return b == nil || b.Fenced
}

// watchInterval is how often closeWhen evaluates its condition. It is short compared with a broker's session timeout.
const watchInterval = 500 * time.Millisecond

// watchedConn is the result of closeWhen.
type watchedConn struct {
	net.Conn
	stopWatching context.CancelFunc
}

// closeWhen returns socket as a connection that closes by itself once condition returns true.
func closeWhen(socket net.Conn, condition func() bool) net.Conn {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for retry.Sleep(ctx, watchInterval) == nil {
			if condition() {
				_ = socket.Close() // the owner learns of it from its next read or write
				return
			}
		}
	}()
	return &watchedConn{Conn: socket, stopWatching: cancel}
}

// Close closes the socket and ends the watch.
func (c *watchedConn) Close() error {
	c.stopWatching()
	return c.Conn.Close()
}

// brokerAt returns the broker that internal clients know by address, or event.NoNode.
func (s *Server) brokerAt(address string) event.NodeID {
	if address == InternalSeed || s.peerListener == nil {
		return event.NodeID(s.config.NodeID)
	}
	node := event.NoNode
	if image := s.loops[0].image.Load(); image != nil {
		for b := range image.Brokers() {
			if b.PeerAddress() == address && (node == event.NoNode || !b.Fenced) {
				node = b.Node
			}
		}
	}
	return node
}

// newDelegatedConnection returns a client connection whose identity a broker has established.
func newDelegatedConnection(socket net.Conn, s *Server, client *event.Identity) *connection {
	c := newConnection(socket, s, false)
	c.identity = client
	return c
}
