package fault

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Probes that begin a short multi-step change, which randomly timed faults seldom interrupt.
var (
	storeProbes = []string{
		"store/trim", "store/trim-all", "store/segments-removed", "store/direct-seam", "store/index-rebuilt",
		"store/throttled", "store/tombstone-resumed", "shard/produce-held", "journal/grow", "metalog/snapshot-begun",
		"metalog/snapshot-made", "store/chunks-retained", "store/range-moved", "store/chunks-removed",
		"store/segments-replaced", "journal/chunk-erased", "tier/uploaded",
	}
	clusterProbes = []string{
		"shard/replica-truncated", "shard/replica-reset", "shard/moved-away", "shard/isr-proposed",
		"store/state-inherited", "store/cut-looked-up", "metalog/truncated", "metalog/snapshot-installed",
		"shard/copied-in-bulk", "store/derived-from-snapshot", "heal/replica-replaced", "heal/move-finished",
	}
	// Each of rareProbes is reached in few runs, so a trigger waits for any of several.
	rareProbes = []string{
		"store/checkpoint-invalidated", "shard/trim-held", "journal/reserve-spared", "journal/no-space",
		"journal/torn-tail", "store/chunk-recycled", "store/move-by-space", "store/move-by-age", "store/no-space",
		"store/torn-recovered", "store/damaged", "store/patched", "store/scrub-found", "store/read-restarted",
		"store/gap", "shard/repair-full-copy", "shard/unclean-truncation", "shard/replica-reset-deferred",
		"shard/leader-yielded", "shard/compaction-interrupted", "shard/deleted-batches-erased",
		"shard/verified-for-removal", "shard/log-restarted-at-tier", "broker/voter-replaced", "broker/voter-back",
		"broker/replica-moved", "broker/shards-added", "broker/shard-replaceable", "broker/reopening",
		"broker/unclean-election", "broker/trash-evicted", "metalog/snapshot-dropped", "heal/voter-added",
		"heal/voter-removed", "heal/move-withdrawn", "heal/disk-relieved", "heal/replica-spread",
	}
)

// addRarePathFaults slows the disk of a node that hits a probe, and often adds a second fault a few writes later.
func (g *generator) addRarePathFaults() {
	for i := range 6 {
		var probes []string
		switch {
		case i >= 3:
			probes = slices.DeleteFunc(slices.Clone(rareProbes), func(string) bool { return !g.OneIn(4) })
		case g.nodes > 1 && i > 0:
			probes = []string{Pick(g.Seq, clusterProbes...)}
		default:
			probes = []string{Pick(g.Seq, storeProbes...)}
		}
		if len(probes) == 0 {
			continue
		}
		slow := g.add(Fault{
			Do: DoSlow, Factor: g.LogBetween(1, 100), For: event.Time(g.LogBetween(10, 300)) * event.Millisecond,
			On: Trigger{Point: AtDelivered, Probe: strings.Join(probes, " "), Nth: g.LogBetween(1, 2)},
		})
		g.addFollowUp(slow.ID)
	}
	if g.voterChanges {
		g.addCutOffsAt("metalog/voters-changed", 0)
	} else if g.nodes > 1 {
		g.addDivergence(Trigger{Point: AtDelivered, Probe: "metalog/voters-changed", Nth: g.LogBetween(1, 3)})
	}
	if g.nodes > 1 { // This wait is so short that no randomly timed fault makes it expire.
		waits := Trigger{Point: AtDelivered, Probe: "shard/handover-awaits-future", Nth: 1}
		g.add(Fault{Do: DoPause, For: 2500 * event.Millisecond, On: waits})
	}
}

// addFollowUp usually adds a fault that fires soon after the one with the given ID, on the same node.
func (g *generator) addFollowUp(id int) {
	soon := Trigger{Point: AtCompleted, Op: DurableWrite, Nth: g.LogBetween(1, 6), After: id, SameNode: true}
	submit := Trigger{Point: AtSubmit, Nth: g.LogBetween(1, 8), After: id, SameNode: true}
	switch g.Below(12) {
	case 0, 1, 2:
		g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss)).On = soon
	case 3, 4:
		g.addCrash(DoPowerLoss).On = submit
	case 5:
		g.add(Fault{Do: DoStop, For: 10 * event.Millisecond, On: soon})
	case 6:
		g.addStall(submit)
	case 7:
		if g.nodes > 1 {
			g.addDivergence(soon)
		}
	case 8:
		blackout := g.addCrash(DoPowerLoss)
		blackout.All, blackout.On = true, soon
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
