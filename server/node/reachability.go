package node

import (
	"context"
	"fmt"
	"net"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/http/health"
)

// checkReachable fails until each other running node has once connected to this broker. A broker catches up over the
// connections that it opens itself, so being in sync does not show that
// (docs/internals/design/cluster.md#health-checks).
func (s *Server) checkReachable(im *metadata.Image) health.Check {
	var others []event.NodeID
	for b := range im.Brokers() {
		if !b.Fenced && b.Node != event.NodeID(s.config.NodeID) {
			others = append(others, b.Node)
		}
	}
	if problem := s.peers.ReachabilityProblem(others, s.askToConnect); problem != "" {
		return health.Failed("reachable", problem)
	}
	return health.Passed("reachable")
}

// askToConnect makes node connect to this broker, and returns the error of either connection.
func (s *Server) askToConnect(ctx context.Context, node event.NodeID) error {
	query := &diagnostics.Query{Subject: diagnostics.SubjectConnect, Node: new(s.config.NodeID)}
	_, err := admin.DiagnoseThrough(ctx, query, func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.dialPeer(ctx, node)
	})
	return err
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
