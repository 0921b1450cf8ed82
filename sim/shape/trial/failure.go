package trial

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape"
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
	for _, p := range t.probes {
		p.begin()
	}
	switch t.c.Failure {
	case clusterfile.Broker, clusterfile.Rack:
		t.crash(t.c.Failure == clusterfile.Rack || t.round%2 == 0, t.c.nodes...)
		t.hold(t.between(4*event.Second, 6*event.Second), t.c.nodes)
		t.boot(t.c.nodes...)
	case clusterfile.Disk:
		t.destroyDisk(t.c.nodes[0])
	case clusterfile.Split:
		t.world.Split(t.c.nodes, forever)
		t.hold(t.between(4*event.Second, 6*event.Second), t.c.nodes)
		t.noteFault("the network is repaired")
		t.world.HealNetwork()
	case clusterfile.Power:
		t.cutPower(t.c.nodes[0])
	case clusterfile.Restart:
		for _, node := range t.c.nodes {
			t.shutDown(node)
			t.hold(event.Second, []int{node})
			t.boot(node)
			t.awaitHealth("after a restart")
		}
	}
}

// crash ends the processes of nodes. With powerLoss, their hosts go silent and lose their unflushed writes.
func (t *trial) crash(powerLoss bool, nodes ...int) {
	if powerLoss {
		t.world.Split(nodes, forever)
		t.runFor(linkFailsEarly)
	}
	for _, node := range nodes {
		if t.isRunning() {
			t.world.Crash(node, powerLoss, t.rand.Uint64())
			t.silent[node] = powerLoss
		}
	}
	if powerLoss {
		t.noteFault("no response from %s", nameNodes(t.file, nodes...))
	} else {
		t.noteFault("the process of %s exits", nameNodes(t.file, nodes...))
	}
}

func (t *trial) shutDown(node int) {
	t.noteFault("%s begins to shut down", nameNodes(t.file, node))
	t.world.Restart(node, forever)
	if !t.runUntil(recoveryLimit, func() bool { return !t.world.Up(node) }) && t.isRunning() {
		t.unknown = nameNodes(t.file, node) + " did not shut down"
	}
}

func (t *trial) boot(nodes ...int) {
	if !t.isRunning() {
		return
	}
	t.noteFault("starting %s", nameNodes(t.file, nodes...))
	for _, node := range nodes {
		t.silent[node] = false
		t.world.Boot(node)
	}
	t.world.HealNetwork()
	for node, silent := range t.silent {
		if silent {
			t.world.Split([]int{node}, forever)
		}
	}
}

// hold keeps the failure of the given nodes for the time least, and then until each probe has either succeeded again
// or has waited for longer than any expectation allows.
func (t *trial) hold(least event.Time, failed []int) {
	t.runFor(least)
	since, limit := t.world.Now(), t.longestStall()+event.Second
	undecided := func(p *probe) bool { return p.ackedAt <= since && p.waited() < limit }
	t.runUntil(recoveryLimit+limit, func() bool { return !slices.ContainsFunc(t.probes, undecided) })
	for _, p := range t.probes {
		if p.waited() >= limit && p.lastingWithout == nil {
			p.lastingWithout = failed
		}
	}
}

// longestStall returns the longest stall that an expectation allows for this failure, and at least the default.
func (t *trial) longestStall() event.Time {
	longest := clusterfile.DefaultStall
	for _, r := range t.file.Rules {
		longest = max(longest, r.MaxStall[t.c.Failure])
	}
	return event.Time(longest)
}

// destroyDisk takes a disk from a node, which runs without it if it has others. The repair is an empty disk.
func (t *trial) destroyDisk(node int) {
	hasOthers := shape.Disks(&t.file.Nodes[node]) > 1
	t.crash(true, node)
	if !t.isRunning() {
		return
	}
	t.world.RemoveDisk(node, t.c.disk)
	t.halted = t.c.disk == 0 && !t.hasQuorumWithout(t.c.nodes)
	if hasOthers && !t.halted {
		t.boot(node)
	}
	t.hold(t.between(4*event.Second, 6*event.Second), t.c.nodes)
	if t.halted {
		t.noteFault("no repair follows: the disk had a vote without which the quorum has no majority")
		return
	}
	if hasOthers {
		t.shutDown(node)
	}
	t.noteFault("the disk is replaced with an empty one")
	t.world.ReplaceDisks(node)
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
	if t.round%4 == 3 {
		place = t.rand.IntN(len(others) + 1)
	}
	for i, node := range slices.Insert(others, place, first) {
		if i > 0 && i >= len(others)-2 { // The last three are late.
			t.runFor(t.between(2*event.Second, 7*event.Second))
		}
		t.boot(node)
	}
	for _, p := range t.probes {
		p.resetStall()
	}
}

// hasQuorumWithout reports whether the voters that are not among nodes are a majority.
func (t *trial) hasQuorumWithout(nodes []int) bool {
	return 2*t.countVoters(nodes) < len(t.file.Voters())
}

func (t *trial) countVoters(nodes []int) (voters int) {
	for _, node := range nodes {
		if t.file.Nodes[node].Voter {
			voters++
		}
	}
	return voters
}
