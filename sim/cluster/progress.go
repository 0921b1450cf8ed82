package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/netsim"
)

// This file has what all checks of progress share (docs/internals/design/simulator.md#progress): the gate that says
// when the cluster can act, the distance to a goal, and a clock that runs only while the cluster waits for its own
// timers.

// FaultsEnd returns when the last fault that keeps a node from acting has ended or will end. It is event.Never while a
// crashed node is down. What a broker does in response, such as a restart after a write error, does not count.
func (cl *Cluster) FaultsEnd() event.Time { return cl.faultsEnd }

// CanAct reports whether no such fault is in effect.
func (cl *Cluster) CanAct() bool { return cl.now >= cl.faultsEnd }

// updateFaultsEnd must be called whenever a fault begins, or ends before its time.
func (cl *Cluster) updateFaultsEnd() {
	end := cl.now
	for _, n := range cl.nodes {
		if n.crashed {
			end = event.Never
		}
		end = max(end, n.pausedUntil, cl.PausedUntil(n.id), n.clock.until)
		end = max(end, n.deadUntil, n.fullUntil, n.delays.slowUntil, n.delays.stall.until)
		for to := range cl.nodes {
			end = max(end, n.partitionedUntil[to], n.blocks[to].until)
		}
	}
	cl.faultsEnd = end
}

// IdleTime returns for how long, in all, the cluster could act but had no step, disk operation or message in flight.
// Whatever lasts through such time waits for a timer, however slow the disks and the network are.
func (cl *Cluster) IdleTime() event.Time { return cl.idleTime }

func (cl *Cluster) noteIdle(d event.Time) {
	if !cl.CanAct() || cl.hasLasting && cl.phase == PhaseChaos {
		return
	}
	cl.idleTime += d
	if cl.hooks.OnIdle != nil {
		cl.hooks.OnIdle(cl, d)
	}
}

// isWork reports whether an item of kind k is in flight, as opposed to a timer.
func (k kind) isWork() bool {
	const work = 1<<dueArrival | 1<<dueIO | 1<<dueTurn | 1<<dueMessage | 1<<duePeerDial | 1<<duePeerDialDone |
		1<<dueObjectEffect | 1<<dueObjectResult | 1<<dueTask | 1<<dueTransmit
	return uint32(work)>>k&1 != 0
}

// Goal follows the distance to a state that the cluster must reach. The distance has any number of parts, and the
// cluster advances when one of them is new or lower than ever. A cluster that goes in circles therefore stalls. The
// zero value is a goal that has not been observed yet.
type Goal struct {
	advancedAt event.Time
	faultsEnd  event.Time    // at the last observation; a fault may raise any distance
	least      map[any]int64 // by part; never iterated
	copiesAt   event.Time    // of the next observation of the replicas; 0 before the first call
}

// Observe records the present distance of a part of the goal. The part must be comparable.
func (g *Goal) Observe(cl *Cluster, part any, distance int64) {
	if g.least == nil || g.faultsEnd != cl.faultsEnd {
		g.least = map[any]int64{}
		g.faultsEnd = cl.faultsEnd
	}
	if least, known := g.least[part]; !known || distance < least {
		g.least[part] = distance
		g.advancedAt = cl.now
	}
}

// ObserveCopies makes the records that each replica lacks a part of the goal. It looks at them once a second.
func (g *Goal) ObserveCopies(cl *Cluster) {
	if cl.now < g.copiesAt {
		return
	}
	isFirst := g.copiesAt == 0
	g.copiesAt = cl.now + event.Second
	if isFirst { // Most goals are reached sooner.
		g.advancedAt = cl.now
		return
	}
	type copyOf struct {
		tp     event.TP
		node   int
		future bool
	}
	for node, n := range cl.nodes {
		for held := range cl.Replicas(node) {
			end := int64(0)
			for _, r := range cl.ledger.Declare(held.TP, held.Replica.Assignment().Name).Replicas() {
				end = max(end, r.End)
			}
			g.Observe(cl, copyOf{held.TP, node, false}, end-held.Log.Flushed())
			for _, f := range held.Replica.Assignment().Futures {
				if int(f.Node) != node {
					continue
				}
				if future, ok := n.broker.Shard(int(f.Shard)).Future(held.TP); ok {
					g.Observe(cl, copyOf{held.TP, node, true}, end-future.Log.Flushed())
				}
			}
		}
	}
}

// AdvancedAt returns when the cluster last came closer to the goal.
func (g *Goal) AdvancedAt() event.Time { return g.advancedAt }

// IsStalled reports whether the cluster has been able to act for longer than timeout, and has come no closer to the
// goal. The caller must have observed the goal.
func (g *Goal) IsStalled(cl *Cluster, timeout event.Time) bool {
	return cl.now-timeout > max(g.advancedAt, cl.faultsEnd)
}

// AwaitsPeerTimeout reports whether a fault has left a node with requests that only a timer of their connection moves:
// the connection is silent, or must be dialed again.
func (cl *Cluster) AwaitsPeerTimeout() bool {
	return !cl.allNodes(func(n *node) bool {
		return !slices.ContainsFunc(n.peerConns, func(pc *PeerConn) bool {
			broken := pc.link == nil || !pc.link.open || pc.link.wire.Blackholed(netsim.ToClient)
			return broken && pc.client.NextDeadline() != event.Never
		})
	})
}
