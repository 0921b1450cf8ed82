package fault

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
)

// addChurn ends several successive leaders of the first partition, each just after it has flushed records that no
// follower has. Their logs then diverge in different epochs.
func (g *generator) addChurn() {
	if g.nodes == 1 {
		return
	}
	after := 0
	for range g.Between(2, 5) {
		cutOff := g.addCutOff(event.Time(g.Between(100, 400))*event.Millisecond,
			Trigger{Role: RoleLeader, Point: AtProduce, Nth: g.LogBetween(1, 4), After: after})
		after = g.addKillAfter(cutOff, event.Time(g.Between(1200, 3500))*event.Millisecond)
	}
}

// addQuorumChurn does the same to successive leaders of the metadata quorum, when they append their first record.
func (g *generator) addQuorumChurn() {
	if g.nodes == 1 {
		return
	}
	on := Trigger{Leads: true, Point: AtSubmit, Op: DurableWrite, Nth: g.LogBetween(1, 20)}
	g.addCutOffsAt("metalog/elected", g.addCutOff(event.Time(g.Between(1000, 3000))*event.Millisecond, on))
}

// addCutOffsAt cuts off the next few nodes that hit a probe after the fault with the given ID, and often kills them.
func (g *generator) addCutOffsAt(probe string, after int) {
	for range g.Between(2, 3) {
		on := Trigger{Point: AtDelivered, Probe: probe, Nth: Pick(g.Seq, 1, 1, 2), After: after}
		after = g.addCutOff(event.Time(g.Between(1000, 3000))*event.Millisecond, on)
		if g.OneIn(2) {
			after = g.addKillAfter(after, event.Time(g.LogBetween(10, 2000))*event.Millisecond)
		}
	}
}

// addCutOff isolates a node so that nothing which it appends from then on reaches another. It returns the ID of its
// last fault.
func (g *generator) addCutOff(length event.Time, on Trigger) int {
	all := UpTo(g.nodes)
	isolated := g.add(Fault{Do: DoPartition, Isolate: true, For: length, On: on}).ID
	// A partition only delays traffic, so the waiting fetches must end too.
	return g.add(Fault{
		Do: DoReset, Side: all, Other: all, On: Trigger{SameNode: true, Point: AtEvent, Nth: 1, After: isolated},
	}).ID
}

// addKillAfter kills the node of an earlier fault once it has had the time to flush, and returns the ID of the kill.
func (g *generator) addKillAfter(id int, downtime event.Time) int {
	crash := g.addCrash(DoKill)
	crash.InFlight, crash.For = disk.KeepAll, downtime
	crash.On = Trigger{SameNode: true, Point: AtEvent, Nth: g.Between(12, 30), After: id}
	return crash.ID
}

// keepJournal makes checkpoints rare, so that recovery has to replay many frames.
func (k *Store) keepJournal() {
	k.ChunkSize, k.MaxChunks, k.CheckpointAt, k.CheckpointAge = 256<<10, 6, 50, 2*event.Second
}

// addJournalDamage damages recent journal frames, often adjacent ones, and then crashes the node at once.
func (g *generator) addJournalDamage() {
	on := Trigger{Point: AtCompleted, Op: DurableWrite, Nth: g.Between(g.want.Writes, g.want.Writes+100)}
	for range g.drawCount(3) {
		f := g.add(Fault{Do: DoZero, Where: Pick(g.Seq, InPayload, InJournal), Seed: g.Next(), On: on})
		if f.Where == InJournal && !g.OneIn(3) {
			f.Frames = Pick(g.Seq, 2, 2, 3)
		}
		on = Trigger{Point: AtEvent, Nth: 1, After: f.ID}
	}
	g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss)).On = on
}
