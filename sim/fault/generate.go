package fault

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
)

// Expected estimates the length of a run, so that triggers can be spread over it. An overestimate only produces
// faults that never fire.
type Expected struct {
	Events   int // simulator events until the clients finish
	Writes   int // durable writes
	Replies  int
	Messages int // messages between workers, counted at both send and delivery
}

// Faults generates the faults for a run with header h.
func Faults(h *Header, p Profile, want Expected) []Fault {
	g := &generator{clients: len(h.Clients), nodes: h.NodeCount(), topics: len(h.Topics), want: want}
	g.tiered = len(h.Topics) > 0 && h.Topics[0].Tiered != nil
	g.compacted = len(h.Topics) > 0 && h.Topics[0].Compacted != nil
	g.racks, g.voterChanges = h.Racks, h.VoterChanges
	for i := range families {
		k := &families[i]
		if k.draw == nil || !p.Enabled(h.Seed, k.family) {
			continue
		}
		g.spec, g.drawn = k, 0
		g.Seq = NewRand(h.Seed, k.stream, 0).Seq()
		k.draw(g)
	}
	g.assignNodes(h.Seed)
	if h.BadDisk != nil {
		g.confineDamage(*h.BadDisk)
	}
	return g.faults
}

// generator generates faults one family at a time. IDs are unique across families and do not depend on which families
// are enabled.
type generator struct {
	*Seq
	spec    *familySpec
	drawn   int // faults generated for the current family
	clients int
	nodes   int
	racks   int
	topics  int
	tiered  bool // the first topic is tiered
	want    Expected
	faults  []Fault

	compacted    bool // the first topic is compacted
	voterChanges bool
}

func (g *generator) add(f Fault) *Fault {
	g.drawn++
	f.Family, f.ID = g.spec.family, g.spec.base+g.drawn
	g.faults = append(g.faults, f)
	return &g.faults[len(g.faults)-1]
}

// drawCount returns a log-uniform number from 1 to limit.
func (g *generator) drawCount(limit int) int { return g.LogBetween(1, limit) }

// addCrashes spreads two to six crashes over the run. Each may be followed by another during recovery. A kill may
// also be followed by a power loss, after the broker has acted on the unflushed data it recovered.
func (g *generator) addCrashes() {
	n := g.LogBetween(2, 6)
	for i := range n {
		first := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		first.On = g.crashPoint(i, n)
		if first.On.Op == DirectWrite && g.OneIn(2) {
			first.Do, first.Shorn, first.Data, first.Meta = DoPowerLoss, true, g.drawKeep(), g.drawKeep()
		}
		id, kill := first.ID, first.Do == DoKill
		if g.OneIn(3) {
			again := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
			again.On = Trigger{Point: g.diskPoint(), Nth: g.LogBetween(1, 40), After: id}
		}
		if g.OneIn(6) { // crash again after the next incarnation's first few responses
			soon := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
			soon.On = Trigger{Point: Pick(g.Seq, AtReplied, AtReply), Nth: g.LogBetween(1, 8), After: id}
		}
		if kill && g.OneIn(3) {
			powerLoss := g.addCrash(DoPowerLoss)
			powerLoss.Data, powerLoss.Meta = disk.KeepNone, disk.KeepNone
			powerLoss.On = Trigger{
				Point: Pick(g.Seq, AtReplied, AtReply, AtDelivered), Nth: g.LogBetween(1, 30), After: id,
			}
		}
	}
}

func (g *generator) addCrash(do string) *Fault {
	f := Fault{
		Do: do, Seed: g.Next(), InFlight: g.drawKeep(),
		For: event.Time(g.LogBetween(100, 1_000_000)) * event.Microsecond,
	}
	if do == DoPowerLoss {
		f.Data, f.Meta, f.Shorn = g.drawKeep(), g.drawKeep(), g.OneIn(2)
	}
	return g.add(f)
}

func (g *generator) drawKeep() disk.Keep {
	return Pick(g.Seq, disk.KeepNone, disk.KeepSome, disk.KeepSome, disk.KeepAll)
}

func (g *generator) diskPoint() Point {
	return Pick(g.Seq, AtSubmit, AtSubmitted, AtSubmitted, AtCompleted)
}

// crashPoint returns a trigger in the i-th of n equal parts of the run.
func (g *generator) crashPoint(i, n int) Trigger {
	t := Trigger{Event: uint64(g.within(g.want.Events, i, n))}
	switch g.Below(10) {
	case 0:
		t.Point, t.Op, t.Nth = Pick(g.Seq, AtSubmit, AtSubmitted, AtSubmitted), DirectWrite, g.LogBetween(1, 40)
	case 1, 2, 9:
		t.Point, t.Op, t.Nth = g.diskPoint(), DurableWrite, g.within(g.want.Writes, i, n)
	case 3:
		t.Point, t.Nth = g.diskPoint(), g.within(2*g.want.Writes, i, n)
	case 4:
		t.Point, t.Op, t.Nth = g.diskPoint(), Pick(g.Seq, event.OpSyncFs, event.OpSyncFile, event.OpCreateFile,
			event.OpTruncateFile, event.OpRenameFile, event.OpRemoveFile).String(), g.LogBetween(1, 40)
	case 5:
		t.Point, t.Nth = Pick(g.Seq, AtReply, AtReplied), g.within(g.want.Replies, i, n)
	case 6:
		t.Point, t.Nth = AtDelivered, g.within(g.want.Events/2, i, n)
	case 7:
		t.Point, t.Nth = AtEvent, g.within(g.want.Events/2, i, n)
	case 8:
		t.Point, t.Nth = AtMessage, g.within(g.want.Messages, i, n)
	}
	return t
}

// within returns a random number in the i-th of n equal parts of 1..total.
func (g *generator) within(total, i, n int) int {
	return 1 + max(0, total*i/n) + g.Below(max(1, total/n))
}

func (g *generator) addNetFaults() {
	for range g.drawCount(12) {
		client := g.Below(g.clients)
		f := g.add(Fault{Do: Pick(g.Seq, DoReset, DoReset, DoReset, DoSilence, DoClog), Client: client})
		f.On = Trigger{
			Point: Pick(g.Seq, AtRequest, AtReply, AtReplied), Client: client, ByClient: true,
			Nth: g.LogBetween(1, 1+g.want.Replies/g.clients), Event: uint64(g.within(g.want.Events, 0, 1)),
		}
		if f.Do == DoClog {
			f.For = event.Time(g.LogBetween(1, 3000)) * event.Millisecond
		}
	}
}

func (g *generator) addSlowDisk() {
	for range g.drawCount(6) {
		g.add(Fault{
			Do: DoSlow, Factor: g.LogBetween(2, 1000), For: event.Time(g.LogBetween(1, 500)) * event.Millisecond,
			On: Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2, 0, 1)},
		})
	}
}

// addBitFlip corrupts a file, then crashes the node so that recovery reads it.
func (g *generator) addBitFlip() {
	f := Fault{Do: DoBitFlip, Seed: g.Next(), Where: Pick(g.Seq, InJournal, InJournal, InSegment)}
	g.addBeforeCrash(f, 100)
}

// addBeforeCrash adds f at a durable write, and a crash at most the given number of events later.
func (g *generator) addBeforeCrash(f Fault, events int) {
	f.On = Trigger{
		Point: AtCompleted, Op: DurableWrite, Nth: g.Between(20, max(21, g.want.Writes)),
		Event: uint64(g.within(g.want.Events, 0, 1)),
	}
	id := g.add(f).ID
	crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
	crash.On = Trigger{Point: AtEvent, Nth: g.LogBetween(1, events), After: id}
}

// addReadErrors makes blocks unreadable for journal recovery or for fetches: once or twice, or occasionally until
// they are overwritten.
func (g *generator) addReadErrors() {
	for range g.Between(1, 3) {
		f := Fault{Do: DoReadError, Seed: g.Next(), Times: g.Between(1, 2), Where: Pick(g.Seq, InJournal, InSegment)}
		if g.OneIn(8) {
			f.Times = -1
		}
		f.On = Trigger{Point: AtBoot, Nth: g.Between(2, 4)}
		if f.Where == InSegment {
			f.On = Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2, 0, 1)}
		}
		g.add(f)
	}
}

func (g *generator) addWriteErrors() {
	g.add(Fault{Do: DoWriteError, Seed: g.Next(), For: event.Time(g.LogBetween(1, 1000)) * event.Millisecond,
		On: Trigger{
			Point: AtSubmit,
			Op:    Pick(g.Seq, DurableWrite, DurableWrite, event.OpWriteFile.String(), event.OpSyncFs.String()),
			Nth:   g.LogBetween(1, g.want.Writes),
		}})
	if g.OneIn(2) { // a failed directory listing is retried or aborts startup
		g.add(Fault{
			Do: DoWriteError, Seed: g.Next(),
			On: Trigger{Point: AtSubmit, Op: event.OpListDir.String(), Nth: g.LogBetween(1, 30)},
		})
	}
	g.addAccessErrors()
}

// addClockFaults makes the wall clock freeze or jump by up to a day, and the monotonic clock run fast, run slow or
// stop. Some runs only have one large step, because more steps would hide whether a single broker ignores that.
func (g *generator) addClockFaults() {
	if g.OneIn(4) {
		on := Trigger{Point: AtEvent, Nth: g.within(g.want.Events/4, 0, 1)}
		stepMs := int64(g.LogBetween(180_000, 86_400_000))
		g.add(Fault{Do: DoClockJump, On: on, StepMs: stepMs * (stepMs%2*2 - 1)})
		return
	}
	for range g.drawCount(6) {
		f := Fault{Do: Pick(g.Seq, DoClockJump, DoClockJump, DoClockFreeze, DoDrift, DoDrift)}
		f.On = Trigger{Point: AtEvent, Nth: g.within(g.want.Events/2, 0, 1)}
		switch f.Do {
		case DoClockJump:
			f.StepMs = g.drawSigned(86_400_000)
		case DoClockFreeze:
			f.For = event.Time(g.LogBetween(1, 10_000)) * event.Millisecond
		case DoDrift:
			f.For = event.Time(g.LogBetween(1, 3000)) * event.Millisecond
			f.PPM = max(-1_000_000, g.drawSigned(10_000_000))
		}
		g.add(f)
	}
}

// drawSigned returns a number with a random sign and a log-uniform magnitude up to limit.
func (g *generator) drawSigned(limit int) int64 {
	n := int64(g.LogBetween(1, limit))
	if g.OneIn(2) {
		n = -n
	}
	return n
}

// addPauses suspends a process or a single worker for up to 30 seconds.
func (g *generator) addPauses() {
	for range g.drawCount(8) {
		f := Fault{Do: DoPause, For: event.Time(g.LogBetween(1, 30_000_000)) * event.Microsecond}
		if g.OneIn(2) {
			f.Worker = g.Between(1, 4)
		}
		f.On = Trigger{Point: Pick(g.Seq, AtEvent, AtRequest, AtReplied), Nth: g.within(g.want.Replies, 0, 1)}
		if f.On.Point == AtEvent {
			f.On.Nth = g.within(g.want.Events/2, 0, 1)
		}
		g.add(f)
	}
}
