package world

import (
	"fmt"
	"iter"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/sim/netsim"
)

// place makes the nodes, and what each is told of the others.
func (w *World) place() {
	h := &w.plan.Header
	for id := range h.NodeCount() {
		n := newNode(w, id)
		if w.forgets {
			n.disk.Remember()
		}
		w.nodes = append(w.nodes, n)
	}
	if len(w.nodes) == 1 {
		return
	}
	for id := range w.nodes {
		w.quorum = append(w.quorum, event.Voter{VoterID: event.VoterID{Node: event.NodeID(id)}, Address: fmt.Sprintf("node-%d:9093", id)})
	}
	w.between = w.net
	w.between.Delay = netsim.Delay{Min: h.Between.Min, Tail: h.Between.Tail}
	w.between.Room, w.between.Split = h.Between.Room, h.Between.Split
}

// at is the node that listens for brokers at an address, nil for none.
func (w *World) at(address string) *node {
	for id := range w.quorum {
		if w.quorum[id].Address == address {
			return w.nodes[id]
		}
	}
	return nil
}

// Image is the metadata that the broker of a node has applied, nil while it has none.
func (w *World) Image(node int) *metadata.Image {
	if n := w.nodes[node]; n.up && n.broker != nil {
		return n.broker.Image()
	}
	return nil
}

// Leads tells the epoch of the metadata quorum at a node, and whether its broker leads it.
func (w *World) Leads(node int) (epoch int32, yes bool) {
	if n := w.nodes[node]; n.up && n.broker != nil {
		return n.broker.Leads()
	}
	return -1, false
}

// Replicas yields what the broker of a node holds of each partition, nothing while it has none: to be read before its next step.
func (w *World) Replicas(node int) iter.Seq[shard.Held] {
	if n := w.nodes[node]; n.up && n.broker != nil {
		return n.broker.Replicas()
	}
	return func(func(shard.Held) bool) {}
}

// Unlike lists where the broker of a node has found other records at its followers.
func (w *World) Unlike(node int) []shard.Unlike {
	if n := w.nodes[node]; n.up && n.broker != nil {
		return n.broker.Unlike()
	}
	return nil
}

// Process is one life of a node.
type Process struct{ Node, Incarnation int }

// String names it as traces do.
func (p Process) String() string { return fmt.Sprintf("n%d.%d", p.Node, p.Incarnation) }

// Process is the one that runs on a node, or ran last.
func (w *World) Process(node int) Process { return Process{node, w.nodes[node].life} }

// Wiped reports whether a node has lost a disk.
func (w *World) Wiped(node int) bool { return w.nodes[node].wiped }

// agreed reports whether the nodes know the same metadata, by which all of them serve, and one of them leads.
func (w *World) agreed() bool { return len(w.nodes) == 1 || w.disagreement() == "" }

// disagreement says what is missing to that.
func (w *World) disagreement() string {
	var leads, out []string
	first := w.Image(0)
	for _, n := range w.nodes {
		im := w.Image(n.id)
		if im == nil || first == nil {
			return fmt.Sprintf("node %d has no metadata", n.id)
		}
		if _, yes := w.Leads(n.id); yes {
			leads = append(leads, fmt.Sprintf("node %d", n.id))
		}
		if im.Offset() != first.Offset() || im.Epoch() != first.Epoch() {
			out = append(out, fmt.Sprintf("node %d knows the metadata up to %d of epoch %d", n.id, im.Offset(), im.Epoch()))
		}
		if b := first.Broker(event.NodeID(n.id)); b == nil || b.Fenced {
			out = append(out, fmt.Sprintf("broker %d is fenced", n.id))
		}
	}
	if len(leads) != 1 {
		out = append(out, "controllers: "+strings.Join(leads, " and "))
	}
	return strings.Join(out, ", ")
}
