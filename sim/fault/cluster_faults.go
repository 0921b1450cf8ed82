package fault

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
)

// assignNodes picks a node for every fault. A fault that waits for another gets that fault's node.
func (g *generator) assignNodes(seed uint64) {
	if g.nodes == 1 {
		return
	}
	at := map[int]int{} // node by fault ID; never iterated
	for i := range g.faults {
		f := &g.faults[i]
		if f.Family == Rolling {
			continue
		}
		node, follows := at[f.On.After]
		if !follows {
			node = NewRand(seed, StreamQuorum, uint64(f.ID)).Below(0, g.nodes)
		}
		at[f.ID], f.On.Node = node, node
	}
}

// drawSides picks the two sides of a network fault: one node against the rest, a single pair, or two groups.
func (g *generator) drawSides(f *Fault) {
	first := g.Below(g.nodes)
	switch rest := g.Below(4); {
	case rest == 0 || g.nodes == 2:
		f.Side, f.Other = []int{first}, []int{(first + 1 + g.Below(g.nodes-1)) % g.nodes}
	default:
		size := 1
		if rest == 1 {
			size = g.Between(1, g.nodes-1)
		}
		for i := range g.nodes {
			n := (first + i) % g.nodes
			if i < size {
				f.Side = append(f.Side, n)
			} else {
				f.Other = append(f.Other, n)
			}
		}
	}
}

// addPartitions adds temporary one-way and two-way network partitions.
func (g *generator) addPartitions() {
	if g.nodes == 1 {
		return
	}
	for range g.drawCount(8) {
		f := Fault{Do: DoPartition, For: event.Time(g.LogBetween(10, 20_000)) * event.Millisecond, OneWay: g.OneIn(3)}
		g.drawSides(&f)
		f.On = Trigger{Point: Pick(g.Seq, AtEvent, AtPeerRequest), Event: uint64(g.within(g.want.Events, 0, 1))}
		f.On.Nth = g.LogBetween(1, 300)
		if f.On.Point == AtEvent {
			f.On.Nth = g.within(g.want.Events/2/g.nodes, 0, 1)
		}
		g.add(f)
	}
}

// addBrokenLinks blocks connections by the direction in which they are opened, mostly for long enough that the
// controller moves leaderships. Half of the faults are placed relative to the quorum leader.
func (g *generator) addBrokenLinks() {
	if g.nodes == 1 {
		return
	}
	for range g.drawCount(3) {
		f := Fault{
			Do: DoBlock, For: event.Time(g.LogBetween(1500, 15_000)) * event.Millisecond, OneWay: !g.OneIn(3),
			Refuse: g.OneIn(2), Relative: g.OneIn(2),
		}
		g.drawSides(&f)
		if g.OneIn(2) {
			f.Side, f.Other = f.Other, f.Side
		}
		f.On = Trigger{Leads: f.Relative, Point: AtEvent, Nth: g.within(g.want.Events/2/g.nodes, 0, 1)}
		g.add(f)
	}
}

// addPeerNetFaults resets, silences and delays inter-broker connections.
func (g *generator) addPeerNetFaults() {
	if g.nodes == 1 {
		return
	}
	for range g.drawCount(12) {
		f := Fault{Do: Pick(g.Seq, DoReset, DoReset, DoSilence, DoClog)}
		g.drawSides(&f)
		f.On = Trigger{Point: AtPeerRequest, Nth: g.LogBetween(1, 500), Event: uint64(g.within(g.want.Events, 0, 1))}
		if f.Do == DoClog {
			f.For = event.Time(g.LogBetween(1, 3000)) * event.Millisecond
		}
		g.add(f)
	}
}

// addWipes crashes a node and restarts it with an empty disk.
func (g *generator) addWipes() { g.addDiskReplacements(DoWipe) }

// addSwaps crashes a node and restarts it with another node's disk.
func (g *generator) addSwaps() { g.addDiskReplacements(DoSwap) }

func (g *generator) addDiskReplacements(do string) {
	if g.nodes == 1 {
		return
	}
	n := g.Between(1, 2)
	for i := range n {
		crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		crash.On = Trigger{
			Point: AtEvent, Nth: g.within(g.want.Events/2/g.nodes, i, n), Event: uint64(g.within(g.want.Events, i, n)),
		}
		g.add(Fault{Do: do, Seed: g.Next(), On: Trigger{Point: AtBoot, Nth: 1, After: crash.ID}})
	}
}

// addLeaderFaults isolates, crashes or pauses successive quorum leaders, at varying times after their election.
func (g *generator) addLeaderFaults() {
	if g.nodes == 1 {
		return
	}
	after := 0
	for range g.Between(2, 8) {
		f := g.drawNodeFault()
		f.On = Trigger{
			Leads: true, Point: Pick(g.Seq, AtEvent, AtPeerRequest, AtReplied, AtSubmitted), Nth: g.LogBetween(1, 300),
			After: after,
		}
		after = g.add(f).ID
	}
}

// drawNodeFault returns a fault that isolates, crashes or pauses one node.
func (g *generator) drawNodeFault() Fault {
	f := Fault{
		Do: DoPartition, Isolate: true, For: event.Time(g.LogBetween(500, 10_000)) * event.Millisecond,
		OneWay: g.OneIn(4),
	}
	switch g.Below(5) {
	case 0, 1:
		f = *g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		g.faults = g.faults[:len(g.faults)-1]
	case 2:
		f = Fault{Do: DoPause, For: event.Time(g.LogBetween(500, 10_000)) * event.Millisecond}
	}
	return f
}

// addVoteCrashes slows down a write of the hard state or another control file, and crashes the node before it
// completes.
func (g *generator) addVoteCrashes() {
	for range g.Between(2, 8) {
		slow := g.add(Fault{Do: DoSlow, Factor: 1000, For: event.Time(g.LogBetween(1, 100)) * event.Millisecond})
		slow.On = Trigger{Point: AtSubmit, Op: ControlWrite, Nth: g.LogBetween(1, 40)}
		id := slow.ID
		crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		crash.InFlight, crash.For = disk.KeepNone, event.Time(g.LogBetween(1, 300))*event.Millisecond
		crash.On = Trigger{Point: AtEvent, Nth: g.LogBetween(1, 40), After: id}
	}
}

// addRackLosses crashes all nodes of a rack, or cuts them off together.
func (g *generator) addRackLosses() {
	if g.racks == 0 {
		return
	}
	n := g.Between(1, 2)
	for i := range n {
		var f *Fault
		if g.OneIn(3) {
			f = g.add(Fault{Do: DoPartition, Isolate: true})
		} else {
			f = g.addCrash(DoPowerLoss)
			f.All = true
		}
		f.Rack, f.For = true, event.Time(g.Between(1000, 8000))*event.Millisecond
		f.On = g.crashPoint(i, n)
	}
}

// addAddressExchanges restarts two nodes at each other's addresses, as an orchestrator may.
func (g *generator) addAddressExchanges() {
	if g.nodes == 1 {
		return
	}
	g.add(Fault{
		Do: DoExchangeAddresses, Seed: g.Next(), For: event.Time(g.Between(300, 5000)) * event.Millisecond,
		On: Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2/g.nodes, 0, 1)},
	})
}

// addCopies starts copies of running nodes, as when a machine is cloned.
func (g *generator) addCopies() {
	for i := 0; i < 6 && g.nodes > 1; i++ {
		g.add(Fault{
			Do: DoStartCopy, Seed: g.Next(), For: 5 * event.Second,
			On: Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2/g.nodes, i, 6)},
		})
	}
}
