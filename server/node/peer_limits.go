package node

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// peerClass is a class of incoming inter-broker connections. Each has its own share of the file descriptors.
type peerClass int

const (
	quorumClass      peerClass = iota // every lane that does not depend on shards
	replicationClass                  // replication and catch-up lanes
	peerClasses
)

func (k peerClass) String() string {
	return [...]string{"quorum connections", "replication connections"}[k]
}

// extraPeerConns is how far a class may exceed its share while descriptors are free. That admits brokers that have
// not registered yet, and the successors of connections whose end this broker has not noticed.
const extraPeerConns = 1000

// peerLimits divides the descriptors for connections between the quorum, replication and clients
// (docs/internals/design/replication.md#fetching).
type peerLimits struct {
	descriptors int              // for all connections; see files.MaxConnections
	dialed      int              // set aside for this broker's own connections to its peers
	needed      [peerClasses]int // incoming connections if every peer uses every lane
	share       [peerClasses]int // set aside for incoming connections
	open        [peerClasses]int
}

// resize sets the shares of a broker that has the given number of shards. Its peers have peerShards in all.
func (l *peerLimits) resize(peers, shards, peerShards int) {
	l.needed[quorumClass] = peers * peer.FixedLanes
	l.needed[replicationClass] = peers * shards * peer.LanesPerShard
	l.dialed = min(peers*peer.FixedLanes+peerShards*peer.LanesPerShard, l.mostForBrokers()/2)
	l.share[quorumClass] = 2 * l.needed[quorumClass] // A peer may reconnect before its old connection has ended.
	left := max(0, l.mostForBrokers()-l.dialed-l.share[quorumClass])
	l.share[replicationClass] = min(l.needed[replicationClass], left)
}

// mostForBrokers leaves a quarter of the descriptors to clients, so that an operator can still ask for the status.
func (l *peerLimits) mostForBrokers() int { return l.descriptors - l.descriptors/4 }

// taken returns the descriptors that inter-broker connections use or have set aside.
func (l *peerLimits) taken() int {
	n := l.dialed
	for k := range peerClasses {
		n += max(l.open[k], l.share[k])
	}
	return n
}

// leftForClients returns how many client connections may be open.
func (l *peerLimits) leftForClients() int { return l.descriptors - min(l.taken(), l.mostForBrokers()) }

// admits reports whether there is room for another connection of class k beside the given number of clients.
func (l *peerLimits) admits(k peerClass, clients int) bool {
	if l.open[k] < l.share[k] {
		return true
	}
	return l.open[k] < l.share[k]+extraPeerConns && l.taken() < min(l.mostForBrokers(), l.descriptors-clients)
}

// class returns the class of an inter-broker connection.
func (c *connection) class() peerClass {
	if c.lane.Replicates() {
		return replicationClass
	}
	return quorumClass
}

// updatePeerLimits fits the limits to the brokers that are registered now, and returns a copy of them.
func (s *Server) updatePeerLimits() peerLimits {
	peers, peerShards := 0, 0
	if image := s.Image(); image != nil {
		for b := range image.Brokers() {
			if b.Node != event.NodeID(s.config.NodeID) {
				peers++
				peerShards += b.ShardCount()
			}
		}
	}
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	s.clients.peers.resize(max(peers, len(s.config.Quorum)-1), len(s.loops), peerShards)
	return s.clients.peers
}

// reportExhausted reports that c was rejected for lack of room. It returns false, and reports nothing, if c is a
// client's and max.connections is the cause.
func (s *Server) reportExhausted(c *connection, client string) bool {
	l := s.updatePeerLimits()
	var subject, detail string
	switch k := c.class(); {
	case c.broker:
		subject = k.String()
		detail = fmt.Sprintf("%d are open, and the cluster needs up to %d", l.open[k], l.needed[k])
	case int64(l.leftForClients()) < s.clients.limit.Load():
		subject = "client connections"
		detail = fmt.Sprintf("the connections between brokers leave room for %d", l.leftForClients())
	default:
		return false
	}
	detail += fmt.Sprintf("; ulimit -n allows %d connections of all kinds", l.descriptors)
	s.conditions.Report(finding.ConnectionsExhausted, subject, detail)
	s.warnings.warn(subject, "connection rejected: too many connections. "+finding.ConnectionsExhausted.Remedy,
		"client", client, "kind", subject, "reason", detail)
	return true
}
