package cluster

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/shard"
)

// createNodes creates the nodes and, if there are several, the voter list.
func (cl *Cluster) createNodes() {
	for id := range cl.cfg.Nodes {
		n := newNode(cl, id)
		cl.nodes = append(cl.nodes, n)
		if n.cfg.Voter && len(cl.cfg.Nodes) > 1 {
			cl.quorum = append(cl.quorum, event.Voter{
				VoterID: event.VoterID{Node: event.NodeID(id)}, Address: n.peerAddress(),
			})
		}
	}
}

// nodeAt returns the node that a connection to an inter-broker address reaches, or nil.
func (cl *Cluster) nodeAt(address string) *node {
	for _, n := range cl.nodes {
		if n.peerAddress() == address {
			return n.reachedAs()
		}
	}
	return nil
}

// peerAddress returns the node's inter-broker address. Brokers are configured with only the initial voters'
// addresses and must learn the others. A node that never votes gets a new address at every start.
func (n *node) peerAddress() string {
	if e := &n.cl.cfg.Faults; !n.cfg.Voter && !e.ChangeVoters && !e.HealVoters {
		return fmt.Sprintf("node-%d.%d:9093", n.id, n.incarnation)
	}
	return "node-" + strconv.Itoa(n.id) + ":9093"
}

// Image returns the metadata image that a node has applied, or nil if it has none.
func (cl *Cluster) Image(node int) *metadata.Image {
	if n := cl.nodes[node]; n.up && n.broker != nil {
		return n.broker.Image()
	}
	return nil
}

// LatestImage returns the newest metadata of any running node, or nil.
func (cl *Cluster) LatestImage() (latest *metadata.Image) {
	for node := range cl.nodes {
		if im := cl.Image(node); im != nil && cl.nodes[node].ready && (latest == nil || im.Offset() > latest.Offset()) {
			latest = im
		}
	}
	return latest
}

// Leads returns a node's metadata quorum epoch and whether the node is the leader. The epoch is -1 if it is down.
func (cl *Cluster) Leads(node int) (epoch int32, yes bool) {
	if n := cl.nodes[node]; n.up && n.broker != nil {
		return n.broker.Leads()
	}
	return -1, false
}

// ActiveController returns the leader of the metadata quorum, or -1. Until the cluster has converged, it may be a
// deposed one.
func (cl *Cluster) ActiveController() int {
	return slices.IndexFunc(cl.nodes, func(n *node) bool {
		_, leads := cl.Leads(n.id)
		return leads
	})
}

// Replicas iterates over a node's replicas, if it is up. The values are valid until the node's next step.
func (cl *Cluster) Replicas(node int) iter.Seq[shard.ReplicaView] {
	if n := cl.nodes[node]; n.up && n.broker != nil {
		return n.broker.Replicas()
	}
	return func(func(shard.ReplicaView) bool) {}
}

// Mismatches returns the ranges in which a node, as leader, found different records on its followers.
func (cl *Cluster) Mismatches(node int) []replication.Mismatch {
	if n := cl.nodes[node]; n.up && n.broker != nil {
		return n.broker.Mismatches()
	}
	return nil
}

// Process identifies one incarnation of a node.
type Process struct{ Node, Incarnation int }

// String formats p as in traces: n0.3 is node 0, incarnation 3.
func (p Process) String() string {
	return fmt.Sprintf("broker %d (incarnation %d)", p.Node, p.Incarnation)
}

// Process returns a node's current or most recent process.
func (cl *Cluster) Process(node int) Process { return Process{node, cl.nodes[node].incarnation} }

// ImagesAdopted reports whether every worker serves requests from its broker's latest image.
func (cl *Cluster) ImagesAdopted() bool {
	for _, n := range cl.nodes {
		im := cl.Image(n.id)
		isBehind := func(w *broker.Worker) bool { return w.Image() != im }
		if im == nil || slices.ContainsFunc(n.broker.Workers(), isBehind) {
			return false
		}
	}
	return true
}

// MetadataConverged reports whether all nodes have the same metadata, none is fenced or shutting down, and
// exactly one leads the quorum.
func (cl *Cluster) MetadataConverged() bool {
	if len(cl.nodes) == 1 {
		return true
	}
	first, leaders := cl.Image(0), 0
	for _, n := range cl.nodes {
		im := cl.Image(n.id)
		if im == nil || first == nil || !atSameRecord(im, first) || isFenced(first, n.id) || n.isLeaving(first) {
			return false
		}
		if _, leads := cl.Leads(n.id); leads {
			leaders++
		}
	}
	return leaders == 1
}

func atSameRecord(a, b *metadata.Image) bool {
	return a.Offset() == b.Offset() && a.Epoch() == b.Epoch()
}

func isFenced(im *metadata.Image, node int) bool {
	b := im.Broker(event.NodeID(node))
	return b == nil || b.Fenced
}

// isLeaving reports whether a node that is registered in im has been asked to stop, or has given up its leaderships to
// do so. It is fenced only afterwards.
func (n *node) isLeaving(im *metadata.Image) bool {
	return n.stopping || im.Broker(event.NodeID(n.id)).InControlledShutdown
}

// describeMetadataLag describes why the metadata has not converged, or returns "".
func (cl *Cluster) describeMetadataLag() string {
	var leads, out []string
	first := cl.Image(0)
	for _, n := range cl.nodes {
		im := cl.Image(n.id)
		if im == nil || first == nil {
			return fmt.Sprintf("node %d has no metadata", n.id)
		}
		if _, yes := cl.Leads(n.id); yes {
			leads = append(leads, fmt.Sprintf("node %d", n.id))
		}
		if !atSameRecord(im, first) {
			out = append(out, fmt.Sprintf("node %d is at metadata offset %d (epoch %d) and differs from node 0",
				n.id, im.Offset(), im.Epoch()))
		}
		if isFenced(first, n.id) {
			out = append(out, fmt.Sprintf("broker %d is fenced", n.id))
		} else if n.isLeaving(first) {
			out = append(out, fmt.Sprintf("broker %d is shutting down", n.id))
		}
	}
	if len(leads) != 1 {
		out = append(out, fmt.Sprintf("expected one active controller, found [%s]", strings.Join(leads, ", ")))
	}
	return strings.Join(out, ", ")
}
