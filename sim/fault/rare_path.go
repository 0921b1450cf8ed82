package fault

import (
	"github.com/highwater-log/highwater/core/event"
)

// Probes that begin a short multi-step change, which randomly timed faults seldom interrupt.
var (
	storeProbes = []string{
		"store/trim", "store/trim-all", "store/segments-removed", "store/checkpoint-invalidated", "store/direct-seam",
		"store/index-rebuilt", "store/throttled", "store/tombstone-resumed", "shard/trim-held", "shard/produce-held",
		"journal/reserve-spared", "journal/grow", "metalog/snapshot-begun", "metalog/snapshot-made",
	}
	clusterProbes = []string{
		"shard/replica-truncated", "shard/replica-reset", "shard/moved-away", "shard/isr-proposed",
		"shard/repair-full-copy", "store/state-inherited", "store/cut-looked-up", "store/patched", "metalog/truncated",
		"metalog/snapshot-installed", "broker/voter-replaced", "broker/voter-back",
	}
)

// addRarePathFaults slows the disk of a node that hits a probe, and often ends its process a few writes later.
func (g *generator) addRarePathFaults() {
	for i := range 4 {
		probes := storeProbes
		if g.nodes > 1 && i > 0 {
			probes = clusterProbes
		}
		slow := g.add(Fault{
			Do: DoSlow, Factor: g.LogBetween(1, 100), For: event.Time(g.LogBetween(10, 300)) * event.Millisecond,
			On: Trigger{Point: AtDelivered, Probe: Pick(g.Seq, probes...), Nth: g.LogBetween(1, 2)},
		}).ID
		soon := Trigger{Point: AtCompleted, Op: DurableWrite, Nth: g.LogBetween(1, 6), After: slow, SameNode: true}
		switch g.Below(6) {
		case 0, 1, 2:
			g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss)).On = soon
		case 3:
			g.add(Fault{Do: DoStop, For: 10 * event.Millisecond, On: soon})
		}
	}
	if g.nodes > 1 {
		g.addDivergence(Trigger{Point: AtDelivered, Probe: "metalog/voters-changed", Nth: g.LogBetween(1, 3)})
	}
}

// addDivergence isolates a leader until it is replaced, so that it must truncate what it appends meanwhile.
func (g *generator) addDivergence(on Trigger) {
	g.add(Fault{Do: DoPartition, Isolate: true, For: event.Time(g.Between(2500, 4000)) * event.Millisecond, On: on})
}

// addReplicaCuts stalls replication in ways that fencing does not resolve at once.
func (g *generator) addReplicaCuts() {
	if g.nodes == 1 {
		return
	}
	on := Trigger{Role: RoleLeader, Point: AtProduce, Nth: g.LogBetween(1, 12)}
	length := event.Time(g.Between(2500, 5000)) * event.Millisecond
	switch g.Below(5) {
	case 0, 1:
		g.addDivergence(on)
	case 2: // the leader's own flushes lag
		g.add(Fault{Do: DoSlow, Factor: 5000, For: 20 * event.Millisecond, On: on})
	default:
		on = Trigger{Role: RoleFollower, Point: AtEvent, Nth: g.LogBetween(1, 300)}
		g.add(Fault{Do: DoPartition, Isolate: true, KeepController: true, For: length, On: on})
	}
}
