package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// This file injects network faults between nodes. A partition delays traffic instead of dropping it, because TCP
// retransmits. A sender that gets no TCP acknowledgement for too long drops the connection.

// partitioned reports whether traffic from one node to another is blocked.
func (cl *Cluster) partitioned(from, to *node) bool { return cl.now < from.partitionedUntil[to.id] }

func (n *node) sharesRack(other *node) bool { return n.cfg.Rack == other.cfg.Rack }

// resolveSides returns f or, if f.Isolate is set, a copy with n or its rack on one side and the rest on the other.
func (n *node) resolveSides(f *fault.Fault) *fault.Fault {
	if !f.Isolate {
		return f
	}
	g := *f
	g.Side = nil
	for _, other := range n.cl.nodes {
		switch _, leads := n.cl.Leads(other.id); {
		case other == n, f.Rack && n.sharesRack(other):
			g.Side = append(g.Side, other.id)
		case !leads || !f.KeepController:
			g.Other = append(g.Other, other.id)
		}
	}
	return &g
}

// partitionNetwork blocks traffic between the two sides of f.
func (cl *Cluster) partitionNetwork(f *fault.Fault) {
	until := cl.now + f.For
	for _, from := range cl.nodes {
		for _, to := range cl.nodes {
			if f.Between(from.id, to.id) || !f.OneWay && f.Between(to.id, from.id) {
				from.partitionedUntil[to.id] = max(from.partitionedUntil[to.id], until)
			}
		}
	}
	cl.forEachPeerConn(f, func(l *PeerConn) {
		if cl.partitioned(l.n, l.link.node) {
			l.link.wire.Clog(netsim.ToNode, until)
		}
		if cl.partitioned(l.link.node, l.n) {
			l.link.wire.Clog(netsim.ToClient, until)
		}
		l.scheduleTCPTimeout()
	})
}

// linkBlock is a firewall rule for the connections that one node opens to another. Unlike a one-way partition, it
// leaves the connections in the other direction working.
type linkBlock struct {
	until  event.Time
	refuse bool
}

// blocked reports whether the connections that one node opens to another are blocked.
func (cl *Cluster) blocked(from, to *node) bool { return cl.now < from.blocks[to.id].until }

// blockLinks applies a DoBlock fault that fired on n.
func (n *node) blockLinks(f *fault.Fault) {
	cl := n.cl
	number := func(m *node) int {
		if f.Relative {
			return (m.id - n.id + len(cl.nodes)) % len(cl.nodes)
		}
		return m.id
	}
	for _, from := range cl.nodes {
		for _, to := range cl.nodes {
			if f.Between(number(from), number(to)) || !f.OneWay && f.Between(number(to), number(from)) {
				from.blockLink(to, f)
			}
		}
	}
}

func (n *node) blockLink(to *node, f *fault.Fault) {
	until := max(n.blocks[to.id].until, n.cl.now+f.For)
	n.blocks[to.id] = linkBlock{until: until, refuse: f.Refuse}
	for _, pc := range n.peerConns {
		switch {
		case pc.link == nil || pc.link.node != to:
		case f.Refuse:
			n.cl.disruptLink(&fault.Fault{Do: fault.DoReset}, pc.link)
		default:
			pc.link.wire.Clog(netsim.ToNode, until)
			pc.link.wire.Clog(netsim.ToClient, until)
			pc.scheduleTCPTimeout()
		}
	}
}

// disruptPeers resets, silences or delays the connections between the two sides of f.
func (cl *Cluster) disruptPeers(f *fault.Fault) (applied bool) {
	cl.forEachPeerConn(f, func(l *PeerConn) {
		cl.disruptLink(f, l.link)
		applied = true
	})
	return applied
}

// forEachPeerConn calls do for every connection between the sides of f, whichever side opened it.
func (cl *Cluster) forEachPeerConn(f *fault.Fault, do func(*PeerConn)) {
	for _, n := range cl.nodes {
		for _, l := range n.peerConns {
			if l.link != nil && (f.Between(n.id, l.link.node.id) || f.Between(l.link.node.id, n.id)) {
				do(l)
			}
		}
	}
}

// HealNetwork ends all partitions and injected delays between nodes.
func (cl *Cluster) HealNetwork() {
	for _, n := range cl.nodes {
		clear(n.partitionedUntil)
		clear(n.blocks)
		n.exchange = addressExchange{}
		for _, l := range n.peerConns {
			if l.link != nil {
				l.link.wire.Unclog()
				cl.scheduleArrivals(l.link)
			}
		}
	}
	cl.updateFaultsEnd()
}

// ResetSilentPeers ends the last faults of the chaos phase: an idle connection stays silent until it is used.
func (cl *Cluster) ResetSilentPeers() {
	for _, n := range cl.nodes {
		for _, pc := range n.peerConns {
			if pc.link != nil && pc.link.wire.Blackholed(netsim.ToClient) {
				pc.Close()
			}
		}
	}
}
