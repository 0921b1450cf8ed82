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
	after, all := 0, make([]int, g.nodes)
	for i := range all {
		all[i] = i
	}
	for range g.Between(2, 5) {
		isolated := g.add(Fault{
			Do: DoPartition, Isolate: true, For: event.Time(g.Between(100, 400)) * event.Millisecond,
			On: Trigger{Role: RoleLeader, Point: AtProduce, Nth: g.LogBetween(1, 4), After: after},
		}).ID
		// A partition only delays traffic, so the waiting fetches must end too.
		isolated = g.add(Fault{
			Do: DoReset, Side: all, Other: all, On: Trigger{Role: RoleLeader, Point: AtEvent, Nth: 1, After: isolated},
		}).ID
		crash := g.addCrash(DoKill)
		crash.InFlight, crash.For = disk.KeepAll, event.Time(g.Between(1200, 3500))*event.Millisecond
		crash.On = Trigger{
			Role: RoleLeader, Point: AtEvent, Nth: g.Between(12, 30), After: isolated,
		}
		after = crash.ID
	}
}

// keepJournal makes checkpoints rare, so that recovery has to replay many frames.
func (k *Store) keepJournal() {
	k.ChunkSize, k.MaxChunks, k.CheckpointAt, k.CheckpointAge = 256<<10, 6, 50, 2*event.Second
}

// addJournalDamage damages up to three recent journal frames and then crashes the node at once.
func (g *generator) addJournalDamage() {
	on := Trigger{Point: AtCompleted, Op: DurableWrite, Nth: g.Between(g.want.Writes, g.want.Writes+100)}
	for range g.drawCount(3) {
		f := g.add(Fault{Do: DoZero, Where: Pick(g.Seq, InPayload, InPayload, InJournal), Seed: g.Next(), On: on})
		on = Trigger{Point: AtEvent, Nth: 1, After: f.ID}
	}
	g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss)).On = on
}
