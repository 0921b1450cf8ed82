package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
)

// Phase is the stage that a cluster has reached between its first boot and the caller's last check.
type Phase uint8

// The phases. Their numbers are part of the digest.
const (
	PhaseChaos    Phase = iota // Injection points are active, and the object store has its faults.
	PhaseHeal                  // The faults have ended, and the cluster converges.
	PhaseStop                  // All nodes shut down.
	PhaseRead                  // The caller reads the logs for the last time.
	PhaseEnd                   // No node boots any more.
	PhaseRejoin                // Between stop and read, several restarted nodes converge.
	PhaseLiveness              // A fault that lasts interrupts the heal phase.
)

// String returns the name of p, such as "chaos".
func (p Phase) String() string {
	return [...]string{"chaos", "heal", "stop", "read", "end", "rejoin", "liveness"}[p]
}

// SettleTime is how long a cluster without faults may come no closer to the end of a phase.
const SettleTime = 120 * event.Second

// Phase returns the current phase.
func (cl *Cluster) Phase() Phase { return cl.phase }

// Enter begins a phase. Heal, ShutDown and PowerCycle call it for theirs.
func (cl *Cluster) Enter(p Phase) {
	cl.phase, cl.healthySince, cl.leaderSeen, cl.quietSince = p, 0, false, 0
	cl.Note(0, "phase", uint64(p), p.String)
	if cl.hooks.OnPhase != nil {
		cl.hooks.OnPhase(cl)
	}
}

// Heal begins the heal phase. It ends the faults of disks and of the network, and boots the nodes that are down. Pauses
// run to their end. A slow disk returns to normal speed, even for operations in flight.
func (cl *Cluster) Heal() {
	cl.Enter(PhaseHeal)
	for _, n := range cl.nodes {
		n.delays.slowUntil, n.deadUntil, n.fullUntil = 0, 0, 0
		n.dirs.failed, n.delays.stall = nil, stall{}
		n.restoreCapacity()
		cl.queue.expedite(dueIO, cl.now+n.maxIOLatency())
		n.disk.ClearReadErrors()
	}
	cl.HealNetwork()
	for _, n := range cl.nodes {
		if !n.up {
			n.boot()
		}
	}
}

// NoteHealed calls Hooks.OnHealed if there are several nodes. The cluster must have converged.
func (cl *Cluster) NoteHealed() {
	if cl.hooks.OnHealed != nil && len(cl.nodes) > 1 {
		cl.hooks.OnHealed(cl)
	}
}

// ShutDown begins the stop phase, in which all nodes shut down cleanly.
func (cl *Cluster) ShutDown() {
	cl.Enter(PhaseStop)
	for _, n := range cl.nodes {
		n.pushAll(event.Event{Kind: event.KindStop})
	}
}

// HasShutDown reports whether the stop phase is complete.
func (cl *Cluster) HasShutDown() bool {
	return cl.allNodes(func(n *node) bool { return n.halted == event.HaltClean })
}

// PowerCycle calls Hooks.OnStopped, and restarts the nodes with only their durable data. They must have shut down. It
// begins the rejoin phase, or the read phase of a single node.
func (cl *Cluster) PowerCycle() {
	if cl.hooks.OnStopped != nil {
		cl.hooks.OnStopped(cl)
	}
	if len(cl.nodes) > 1 {
		cl.Enter(PhaseRejoin)
	} else {
		cl.Enter(PhaseRead)
	}
	for _, n := range cl.nodes {
		n.terminate(disk.Crash{}, true)
	}
	for _, n := range cl.nodes {
		n.boot()
	}
}

// End calls Hooks.OnEnd, unless the cluster has failed.
func (cl *Cluster) End() {
	if cl.hooks.OnEnd != nil && !cl.Failed() {
		cl.hooks.OnEnd(cl)
	}
}

// Launch boots all nodes, and runs the cluster until they are ready. Failure reports whether that succeeded.
func (cl *Cluster) Launch() {
	for node := range cl.nodes {
		cl.Boot(node)
	}
	cl.Converge()
}

// Converge runs the cluster until all nodes serve and all replicas have caught up.
func (cl *Cluster) Converge() { cl.RunUntil("the cluster to converge", cl.Converged) }

// Settle ends all connections of Dial and all faults, waits until the cluster has converged, and restarts it through a
// shutdown and a power loss. Afterwards the nodes serve again, unless the cluster has failed.
func (cl *Cluster) Settle() {
	defer cl.stopOnPanic()
	cl.CloseConns()
	if cl.Failed() {
		return
	}
	converged := func() bool {
		cl.CheckElection()
		return cl.Converged()
	}
	cl.Heal()
	if !cl.runUntil(max(cl.now, cl.faultsEnd)+SettleTime, "the faults to heal", converged) {
		return
	}
	cl.NoteHealed()
	cl.ShutDown()
	if !cl.runUntil(cl.now+SettleTime, "the final shutdown", cl.HasShutDown) {
		return
	}
	cl.PowerCycle()
	if cl.runUntil(cl.now+SettleTime, "the final restart", converged) {
		cl.Enter(PhaseEnd)
	}
}

// RunUntil runs the cluster until done, which it calls about once per busy millisecond, returns true. It reports
// whether that happened without a failure. goal describes the condition, for the failure if it takes too long.
func (cl *Cluster) RunUntil(goal string, done func() bool) bool {
	return cl.runUntil(cl.now+3*SettleTime, goal, done)
}

func (cl *Cluster) runUntil(limit event.Time, goal string, done func() bool) bool {
	defer cl.stopOnPanic()
	var copies Goal
	for !cl.Failed() && !done() {
		copies.ObserveCopies(cl)
		limit = max(limit, copies.AdvancedAt()+SettleTime)
		if cl.now >= limit {
			cl.Failf(property.Liveness, "timed out waiting for %s: %s", goal, cl.DescribePending())
		}
		cl.AdvanceTo(min(cl.Next(), limit) + event.Millisecond)
	}
	return !cl.Failed()
}

// DescribePending describes the nodes that do not serve, then what else the caller waits for, and then what keeps the
// cluster from converging. It leaves out empty strings.
func (cl *Cluster) DescribePending(others ...string) string {
	var out []string
	for _, n := range cl.nodes {
		if !n.up {
			out = append(out, fmt.Sprintf("node %d is down", n.id))
		} else if !n.ready {
			out = append(out, fmt.Sprintf("node %d is not ready", n.id))
		} else if n.readOnly {
			out = append(out, fmt.Sprintf("node %d has a store that accepts no writes", n.id))
		}
	}
	out = append(out, others...)
	if len(cl.nodes) > 1 {
		out = append(out, cl.describeMetadataLag(), cl.describeReplicaLag().String())
	}
	return strings.Join(slices.DeleteFunc(out, func(s string) bool { return s == "" }), ", ")
}
