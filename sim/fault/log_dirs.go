package fault

import "github.com/highwater-log/highwater/core/event"

// Actions on one of a node's disks, which Fault.Seed selects. They need Header.LogDirs.
const (
	DoFailDisk    = "fail-disk"    // every write to one store fails until the next boot
	DoUnmount     = "unmount"      // a node boots without one shard, which returns at the next boot
	DoNewDisk     = "new-disk"     // a node boots with an empty replacement for one shard
	DoNewMetadata = "new-metadata" // a node boots without its metadata store
)

// Actions that need Header.DiskChanges.
const (
	DoAddDisk     = "add-disk"     // a node has another disk and shard from its next boot
	DoLoseJournal = "lose-journal" // a node boots without the journal of one shard
)

// drawLogDirs gives each broker several shards, on separate disks.
func drawLogDirs(h *Header, s *Seq) {
	h.LogDirs, h.Shards, h.VoterChanges = true, Pick(s, 2, 2, 3), false
}

// addDiskLosses makes single disks fail, and has the next boot find one missing or replaced.
func (g *generator) addDiskLosses() {
	n := g.Between(2, 5)
	for i := range n {
		seed := g.Next()
		var first *Fault
		if g.OneIn(2) {
			first = g.add(Fault{Do: DoFailDisk, Seed: seed})
		} else {
			first = g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		}
		first.On = Trigger{Point: AtEvent, Nth: 600 + g.within(2*g.want.Events/g.nodes, i, n)}
		g.add(Fault{
			Do: Pick(g.Seq, DoUnmount, DoUnmount, DoNewDisk, DoNewMetadata), Seed: seed,
			On: Trigger{Point: AtBoot, Nth: 1, After: first.ID},
		})
	}
}

// addDiskChanges restarts nodes with an added disk or without a journal, and often interrupts what follows.
func (g *generator) addDiskChanges() {
	n := g.Between(2, 5)
	for i := range n {
		on := Trigger{Point: AtEvent, Nth: 600 + g.within(2*g.want.Events/g.nodes, i, n)}
		if g.OneIn(3) {
			crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
			crash.On = on
			g.add(Fault{Do: DoLoseJournal, Seed: g.Next(), On: Trigger{Point: AtBoot, Nth: 1, After: crash.ID}})
			continue
		}
		added := g.add(Fault{Do: DoAddDisk, For: event.Time(g.LogBetween(1, 100)) * event.Millisecond, On: on}).ID
		if g.OneIn(2) {
			crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
			crash.On = Trigger{Point: AtEvent, Nth: g.Between(1, 600), After: added}
		}
	}
}

// addRollingRestarts stops each node in turn, twice.
func (g *generator) addRollingRestarts() {
	after := 0
	for i := range 2 * g.nodes {
		after = g.add(Fault{
			Do: DoStop, For: event.Time(g.LogBetween(1, 100)) * event.Millisecond,
			On: Trigger{Node: i % g.nodes, Point: AtEvent, Nth: g.Between(100, 600), After: after},
		}).ID
	}
}
