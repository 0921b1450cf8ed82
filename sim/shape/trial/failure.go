package trial

import (
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/shape"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

const (
	// linkFailsEarly is for how long a failing host still serves clients after it has stopped reaching the other
	// nodes. It exposes the writes that only their leader has, and is too short for any timeout.
	linkFailsEarly = 300 * event.Millisecond
	// forever is the duration of a fault that the trial ends itself.
	forever = 24 * 3600 * event.Second
)

// fail injects the failure, holds it until its effect is known, and repairs it.
func (t *trial) fail() {
	t.noteFault("%s", t.c.Text)
	for _, p := range t.canaries {
		p.begin()
	}
	if t.c.Lagging != nil {
		t.stopOtherReplicas()
		if t.c.Destroys() { // The partition would get no leader again.
			t.crash(true, t.c.Nodes...)
			t.halted = true
			return
		}
	}
	switch t.c.Failure {
	case clusterfile.Broker, clusterfile.Rack:
		// The return of a rack tests the failover. What was only on its disks still counts as lost.
		t.crash(t.c.Failure == clusterfile.Rack || t.plan.Round%2 == 0, t.c.Nodes...)
		t.hold(t.between(4*event.Second, 6*event.Second))
		t.boot(t.c.Nodes...)
	case clusterfile.Disk:
		t.destroyDisk(t.c.Nodes[0])
	case clusterfile.Split:
		t.cutOff = t.c.Nodes
		t.split(t.cutOff, forever)
		t.hold(t.between(4*event.Second, 6*event.Second))
		t.noteFault("the network is repaired")
		t.cutOff = nil
		t.cluster.HealNetwork()
	case clusterfile.Power:
		t.cutPower(t.c.Nodes[0])
	case clusterfile.Restart:
		order := t.c.Nodes
		if i := slices.Index(order, t.controller); i >= 0 && t.plan.Round == 0 {
			// A controller is the first to learn of its own handover, which therefore loses the least.
			order = slices.Concat(order[i+1:], order[:i+1])
		}
		for _, node := range order {
			t.shutDown(node)
			t.hold(event.Second)
			t.boot(node)
			t.awaitHealth("after a restart")
		}
	}
}

// stopOtherReplicas shuts down the replicas that the failure will spare, and lets the canaries write without them. It
// ends early if the controller could not take another out of the ISR.
func (t *trial) stopOtherReplicas() {
	running := t.c.Voters
	for _, votes := range []bool{false, true} {
		for _, id := range t.canaries[0].partition().Replicas {
			node := int(id)
			if t.file.Nodes[node].Voter != votes || slices.Contains(t.c.Nodes, node) || 2*running <= t.c.Voters {
				continue
			}
			t.shutDown(node)
			t.runFor(3 * WriteInterval)
			t.lagging = append(t.lagging, node)
			if votes {
				running--
			}
		}
	}
}

// split blocks the traffic between nodes and all others for d, or until the network is healed.
func (t *trial) split(nodes []int, d event.Time) {
	t.cluster.Inject(fault.NewSplit(nodes, t.cluster.NodeCount(), d), cluster.On(nodes[0]))
}

// crash ends the processes of nodes. With powerLoss, their hosts go silent and lose their unflushed writes.
func (t *trial) crash(powerLoss bool, nodes ...int) {
	if powerLoss {
		t.split(nodes, forever)
		t.runFor(linkFailsEarly)
	}
	if t.c.Destroys() {
		for _, p := range t.canaries {
			p.noteDestroyed()
		}
	}
	for _, node := range nodes {
		if t.isRunning() {
			t.cluster.Inject(fault.NewCrash(powerLoss, t.rand.Uint64()), cluster.On(node))
			t.silent[node] = powerLoss
		}
	}
	if powerLoss {
		t.noteFault("no response from %s", analysis.NameNodes(t.file, nodes...))
	} else {
		t.noteFault("the process of %s exits", analysis.NameNodes(t.file, nodes...))
	}
}

func (t *trial) shutDown(node int) {
	t.noteFault("%s begins to shut down", analysis.NameNodes(t.file, node))
	t.cluster.Restart(node, forever)
	if t.c.Failure == clusterfile.Restart {
		t.writeDuringHandover(node)
	}
	isDown := func() bool {
		for _, p := range t.canaries {
			p.noteEnds()
		}
		return !t.cluster.Up(node)
	}
	if !t.runUntil(recoveryLimit, isDown) && t.isRunning() {
		t.unknown = analysis.NameNodes(t.file, node) + " did not shut down"
	}
}

const (
	// handoverStep is shorter than any message takes.
	handoverStep = 50 * event.Microsecond
	// handoverDelay is how much later than the controller a leader on a busy host learns that it has been replaced.
	handoverDelay = 5 * event.Millisecond
)

// writeDuringHandover sends acks=1 writes to a leader that is shutting down, just when the controller has replaced it.
// A busy producer always meets that moment, which the regular writes would miss.
func (t *trial) writeDuringHandover(node int) {
	cl := t.cluster
	canaries := slices.DeleteFunc(slices.Clone(t.canaries), func(p *canary) bool {
		return p.acks != clusterfile.AcksLeader || int(p.partition().Leader) != node || p.request != nil
	})
	isReplaced := func(p *canary) bool {
		image := cl.LatestImage()
		if image == nil {
			return false
		}
		_, partition := image.StoredPartition(p.tp)
		return int(partition.Leader) != node
	}
	for end := cl.Now() + WriteInterval; len(canaries) > 0 && cl.Now() < end && cl.Up(node); {
		if slices.ContainsFunc(canaries, isReplaced) {
			t.noteFault("messages between %s and the other nodes are delayed by %s", analysis.NameNodes(t.file, node),
				time.Duration(handoverDelay))
			t.split([]int{node}, handoverDelay)
			for _, p := range canaries {
				p.send()
			}
			return
		}
		cl.AdvanceTo(cl.Now() + handoverStep)
	}
}

func (t *trial) boot(nodes ...int) {
	if !t.isRunning() {
		return
	}
	t.noteFault("starting %s", analysis.NameNodes(t.file, nodes...))
	for _, node := range nodes {
		t.silent[node] = false
		t.cluster.Boot(node)
	}
	t.cluster.HealNetwork()
	for node, silent := range t.silent {
		if silent {
			t.split([]int{node}, forever)
		}
	}
}

// stepDownLimit is longer than a controller stays active without a majority.
const stepDownLimit = 6 * event.Second

// hold keeps the failure for the time least, and then until each canary has either succeeded again or has waited for
// longer than any expectation allows.
func (t *trial) hold(least event.Time) {
	for _, node := range t.lagging {
		t.noteFault("starting %s", analysis.NameNodes(t.file, node))
		t.cluster.Boot(node)
	}
	if !t.c.HasQuorum() {
		least = stepDownLimit
	}
	t.runFor(least)
	since, limit := t.cluster.Now(), event.Time(t.plan.LongestStall)+event.Second
	undecided := func(p *canary) bool { return p.ackedAt <= since && p.waited() < limit }
	quorumStalls := func() bool { return t.cluster.Now()-t.quorum.activeAt >= limit }
	t.runUntil(recoveryLimit+limit, func() bool {
		return !slices.ContainsFunc(t.canaries, undecided) && (t.quorum.activeAt >= since || quorumStalls())
	})
	t.quorum.lasting = t.quorum.lasting || quorumStalls()
	for _, p := range t.canaries {
		p.lasting = p.lasting || p.waited() >= limit
	}
}

// destroyDisk takes a disk from a node, which runs without it if it has others. The repair is an empty disk.
func (t *trial) destroyDisk(node int) {
	hasOthers := shape.Disks(&t.file.Nodes[node]) > 1
	t.crash(true, node)
	if !t.isRunning() {
		return
	}
	t.cluster.Inject(&fault.Fault{Do: fault.DoRemoveDisk, Place: fault.Place{Disk: t.c.Disk}}, cluster.On(node))
	t.halted = !t.c.HasQuorum()
	if hasOthers && !t.halted {
		t.boot(node)
	}
	t.hold(t.between(4*event.Second, 6*event.Second))
	if t.halted {
		t.noteFault("no repair follows: the disk had a vote without which the quorum has no majority")
		return
	}
	if hasOthers {
		t.shutDown(node)
	}
	t.noteFault("the disk is replaced with an empty one")
	t.cluster.ReplaceDisks(node)
	t.boot(node)
}

// cutPower lets one node fail a few seconds before the others, as when their batteries last longer. The nodes return
// one by one. A stall counts from the return of the last.
func (t *trial) cutPower(first int) {
	var others []int
	for node := range t.file.Nodes {
		if node != first {
			others = slices.Insert(others, t.rand.IntN(len(others)+1), node)
		}
	}
	t.crash(true, first)
	if len(others) > 0 {
		t.runFor(t.between(4*event.Second, 6*event.Second))
		t.crash(true, others...)
	}
	t.runFor(event.Second)
	place := 0 // The node with the oldest logs is the worst one to return first.
	if t.plan.Round%4 == 3 {
		place = t.rand.IntN(len(others) + 1)
	}
	for i, node := range slices.Insert(others, place, first) {
		if i > 0 && i >= len(others)-2 { // The last three are late.
			t.runFor(t.between(2*event.Second, 7*event.Second))
		}
		t.boot(node)
	}
	for _, p := range t.canaries {
		p.resetStall()
	}
	t.quorum = quorumCanary{activeAt: t.cluster.Now()}
}
