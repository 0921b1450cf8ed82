package fault

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
)

// drawDamage returns a random kind of block damage, without a location or trigger.
func (g *generator) drawDamage() Fault {
	f := Fault{Do: Pick(g.Seq, DoBitFlip, DoZero, DoStale, DoReadError), Seed: g.Next(), Metadata: g.OneIn(3)}
	if f.Do == DoReadError {
		f.Times = -1
	}
	return f
}

// addRedundantDamage damages one slot, one checkpoint half or an index just before it is read. No data may be lost.
func (g *generator) addRedundantDamage() {
	for range g.drawCount(6) {
		f := g.drawDamage()
		f.Where = Pick(g.Seq, InHardState, InHardState, InSidecar, InSidecar, InIndex, InCheckpoint, InCheckpoint)
		f.On = Trigger{Point: AtBoot, Nth: g.Between(2, 4)} // only at boot: with a torn save it would be a double fault
		if f.Where == InIndex {
			f.Metadata = false
		}
		g.add(f)
	}
}

// addFatalDamage damages data that has no other copy on the disk. A crash follows immediately, so that recovery reads
// the data before a checkpoint supersedes it.
func (g *generator) addFatalDamage() {
	for range g.drawCount(3) {
		f := g.drawDamage()
		f.Where = Pick(g.Seq, InJournal, InJournal, InJournal, InSegment, InSegment, InCheckpoint, InHardState,
			InSidecar)
		if f.Where == InJournal && g.OneIn(4) { // misdirected writes are generated only for the journal
			f.Do, f.Times = DoMisdirect, 0
		}
		switch f.Where {
		case InHardState, InSidecar:
			f.Copies = 2
		case InCheckpoint:
			f.Copies = 2 * g.Between(1, 2)
		}
		g.addBeforeCrash(f, 20)
	}
}

// addSyncErrors adds failed syncs that drop their dirty data, and occasionally a period in which all writes fail.
func (g *generator) addSyncErrors() {
	for range g.drawCount(4) {
		f := Fault{
			Do: DoSyncError, Seed: g.Next(),
			Data: Pick(g.Seq, disk.KeepNone, disk.KeepNone, disk.KeepSome, disk.KeepAll),
		}
		f.On = Trigger{Point: AtSubmit,
			Op:  Pick(g.Seq, event.OpSyncFs, event.OpSyncFs, event.OpSyncFile, event.OpSyncDir).String(),
			Nth: g.LogBetween(1, 30)}
		if g.OneIn(4) {
			f.Do, f.Data, f.For = DoDeadDisk, 0, event.Time(g.LogBetween(1, 500))*event.Millisecond
			f.On = Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2, 0, 1)}
		}
		g.add(f)
	}
}

// addBootCrashes crashes the node, then crashes it again while recovery is saving its progress.
func (g *generator) addBootCrashes() {
	n := g.drawCount(3)
	for i := range n {
		first := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		first.On = g.crashPoint(i, n)
		after := first.ID
		for range g.Between(1, 3) {
			again := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss, DoPowerLoss))
			again.On = Trigger{
				Point: Pick(g.Seq, AtSubmit, AtSubmitted, AtSubmitted), Op: ControlWrite, Nth: g.LogBetween(1, 24),
				After: after,
			}
			after = again.ID
		}
	}
}

// addStops adds clean shutdowns and interrupts most of them with a crash.
func (g *generator) addStops() {
	n := g.drawCount(3)
	for i := range n {
		stop := g.add(Fault{Do: DoStop, For: event.Time(g.LogBetween(1, 100)) * event.Millisecond})
		stop.On = Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2, i, n)}
		id := stop.ID
		if g.OneIn(4) {
			continue
		}
		crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		crash.On = Trigger{Point: Pick(g.Seq, AtSubmit, AtSubmitted, AtCompleted), Nth: g.LogBetween(1, 60), After: id}
		if crash.On.Point != AtCompleted && g.OneIn(2) {
			crash.On.Op, crash.On.Nth = ControlWrite, g.LogBetween(1, 16)
		}
	}
}

// addDiskFull fills the disk for a while. Sometimes it also stops the broker, which then cannot write its final
// checkpoint.
func (g *generator) addDiskFull() {
	for range g.drawCount(3) {
		g.add(Fault{
			Do: DoFull, BytesLeft: int64(g.LogBetween(1, 64)-1) * event.BlockSize,
			For: event.Time(g.LogBetween(50, 5000)) * event.Millisecond,
			On:  Trigger{Point: Pick(g.Seq, AtEvent, AtEvent, AtBoot), Nth: g.LogBetween(1, 4)},
		})
		f := &g.faults[len(g.faults)-1]
		if f.On.Point == AtEvent {
			f.On.Nth = g.within(g.want.Events/2, 0, 1)
		}
		if g.OneIn(6) {
			f.BytesLeft, f.For = 0, event.Time(g.Between(3, 6))*event.Second
			stop := Fault{Do: DoStop, For: event.Time(g.LogBetween(1, 100)) * event.Millisecond}
			stop.On = Trigger{Point: AtEvent, Nth: g.LogBetween(1, 200), After: f.ID}
			g.add(stop)
		}
	}
}

// addStaleRestores backs up part of the data directory and restores it before a later boot.
func (g *generator) addStaleRestores() {
	for range g.drawCount(3) {
		where, metadata := Pick(g.Seq, InJournal, InTopics, InHardState, InCheckpoint), g.OneIn(3)
		seed := g.Next()
		copied := g.add(Fault{Do: DoBackup, Where: where, Metadata: metadata, Seed: seed})
		copied.On = Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2, 0, 2)}
		id := copied.ID
		crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		crash.On = Trigger{Point: AtEvent, Nth: g.LogBetween(1, max(2, g.want.Events/4)), After: id}
		g.add(Fault{
			Do: DoRestore, Where: where, Metadata: metadata, Seed: seed,
			On: Trigger{Point: AtBoot, Nth: g.Between(1, 2), After: id},
		})
	}
}

// addTruncations crashes the node and truncates or deletes a file before it restarts. The target is usually a journal
// chunk, which may hold the latest acknowledged writes.
func (g *generator) addTruncations() {
	n := g.drawCount(2)
	for i := range n {
		crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		crash.On = g.crashPoint(i, n)
		f := Fault{Do: Pick(g.Seq, DoTruncate, DoTruncate, DoDeleteFile), Seed: g.Next(), Metadata: g.OneIn(4)}
		f.On = Trigger{Point: AtBoot, Nth: 1, After: crash.ID}
		f.Where = Pick(g.Seq, InJournal, InJournal, InJournal, InSegment)
		if f.Do == DoTruncate && g.OneIn(2) {
			f.BytesLeft = int64(g.Below(64 << 10))
		}
		g.add(f)
	}
}

// addDirectDamage crashes the node and damages a directly written batch before recovery reads it. At any other time,
// a checkpoint would soon make that read unnecessary.
func (g *generator) addDirectDamage() {
	n := g.drawCount(3)
	for i := range n {
		crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		crash.On = g.crashPoint(i, n)
		f := g.drawDamage()
		f.Metadata, f.Where, f.On = false, InDirect, Trigger{Point: AtBoot, Nth: 1, After: crash.ID}
		g.add(f)
	}
}

// addStalls delays single disk operations, mostly reads, for long enough that retention, compaction, a checkpoint or a
// truncation can overtake them.
func (g *generator) addStalls() {
	for range g.Between(2, 8) {
		g.addStall(Trigger{Point: AtSubmit, Nth: g.LogBetween(1, 40), Op: Pick(g.Seq,
			event.OpReadFile.String(), event.OpReadFile.String(), event.OpReadFile.String(), DirectWrite, DirectWrite,
			event.OpWriteFile.String(), event.OpSyncFs.String(), event.OpSyncFile.String(),
			event.OpCreateFile.String(), event.OpRemoveFile.String(), event.OpRenameFile.String())})
	}
}

// addStall adds a stall. Sometimes the node loses power before it ends, when later work is durable and that is not.
func (g *generator) addStall(on Trigger) {
	stall := g.add(Fault{Do: DoStall, For: event.Time(g.LogBetween(50, 4000)) * event.Millisecond, On: on})
	if id := stall.ID; g.OneIn(3) {
		g.addCrash(DoPowerLoss).On = Trigger{Point: AtEvent, Nth: g.LogBetween(10, 1000), After: id, SameNode: true}
	}
}
