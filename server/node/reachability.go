package node

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/http/health"
)

// reachabilityWait is how long a health check waits for the other brokers. Kubernetes gives a probe one second by
// default.
const reachabilityWait = 500 * time.Millisecond

// reachability records which nodes have shown that they can connect to this broker. A broker catches up over the
// connections that it opens itself, so being in sync does not show that (ADR 0126).
type reachability struct {
	round     blocking.Call[error]
	confirmed map[event.NodeID]bool // Only the running round uses it.
}

// checkReachable fails until each other running node has once connected to this broker.
func (s *Server) checkReachable(im *metadata.Image) health.Check {
	err, finished := s.reachability.round.Do(s.ctx, reachabilityWait, func() error { return s.confirmReachable(im) })
	switch {
	case err != nil:
		return health.Failed("reachable", err.Error())
	case !finished:
		return health.Failed("reachable", "waiting for the other brokers to connect to this one")
	}
	return health.Passed("reachable")
}

// confirmReachable asks each running node that has not connected to this broker yet to do so. It stops at the first
// failure.
func (s *Server) confirmReachable(im *metadata.Image) error {
	defer s.recoverFatal()
	r, self := &s.reachability, s.config.NodeID
	if r.confirmed == nil {
		r.confirmed = map[event.NodeID]bool{event.NodeID(self): true}
	}
	for b := range im.Brokers() {
		if b.Fenced || r.confirmed[b.Node] {
			continue
		}
		query := &diagnostics.Query{Subject: diagnostics.SubjectConnect, Node: &self}
		_, err := admin.DiagnoseThrough(s.ctx, query, func(ctx context.Context, _, _ string) (net.Conn, error) {
			return s.dialPeer(ctx, b.Node)
		})
		if err != nil {
			return fmt.Errorf("broker %d has not connected to this broker: %w", b.Node, err)
		}
		r.confirmed[b.Node] = true
	}
	return nil
}

// tryConnect implements diagnostics.Sources.Connect.
func (s *Server) tryConnect(ctx context.Context, node int32) error {
	socket, err := s.dialPeer(ctx, event.NodeID(node))
	if err != nil {
		return err
	}
	return socket.Close()
}

// dialPeer connects to node with this broker's own identity, at the address that replication uses.
func (s *Server) dialPeer(ctx context.Context, node event.NodeID) (net.Conn, error) {
	address := s.peerAddressOf(nil, node) // An address in the configuration overrides the registered one.
	if address == "" {
		address = s.peerAddressOf(s.loops[0].image.Load(), node)
	}
	if address == "" {
		return nil, fmt.Errorf("broker %d has no route to node %d", s.config.NodeID, node)
	}
	self := &event.Identity{Listener: event.PeerListener, Principal: event.BrokerPrincipal, Host: "127.0.0.1"}
	return s.peers.DialAs(ctx, node, address, self)
}
