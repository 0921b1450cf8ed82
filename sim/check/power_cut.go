package check

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/waiver"
)

// powerCutChecker cuts the power on copies of the running stores, and recovers them (power-cut). The run itself has
// time for only a few power losses, and those seldom fall between two particular disk operations
// (docs/internals/design/simulator.md#trials-on-copies).
type powerCutChecker struct {
	submitted map[storeOnNode]ioKind // the last one of each store; never iterated
	pairs     map[ioPair]int         // occurrences so far; never iterated
	arena     *disk.Arena            // for one copy at a time
	cuts      int
	oneIn     uint64 // see fault.Header.PowerCutsOneIn
}

type storeOnNode struct {
	node  int
	store event.Machine
}

// ioKind is a disk operation without its position and data.
type ioKind struct {
	op      event.Op
	file    event.FileKind
	durable bool
}

// ioPair is an operation that a store submits, and the one that it submitted before.
type ioPair struct {
	before, next ioKind
	state        store.State
	shard        bool
}

// isCutAt reports whether the nth occurrence of a pair gets a power cut. The first one reaches the rare pairs, and the
// later one the states that take time to build up.
func isCutAt(n int) bool { return n == 1 || n == 16 }

// maxVerifiedBytes limits how much of a recovered log is read. Its older segments were synced long ago.
const maxVerifiedBytes = 32 << 10

func attachPowerCuts(r *run) cluster.Hooks {
	if r.opt.NoPowerCuts {
		return cluster.Hooks{}
	}
	c := &powerCutChecker{submitted: map[storeOnNode]ioKind{}, pairs: map[ioPair]int{}, arena: disk.NewArena(2 << 20)}
	c.oneIn = uint64(max(1, r.header.PowerCutsOneIn))
	return cluster.Hooks{
		OnEffect: c.onEffect, OnEnd: func(*cluster.Cluster) { r.powerCuts = c.cuts },
	}
}

func (c *powerCutChecker) onEffect(cl *cluster.Cluster, node int, e *event.Effect) {
	switch e.Op {
	case event.OpCreateFile, event.OpAllocateFile, event.OpWriteFile, event.OpTruncateFile, event.OpRenameFile,
		event.OpRemoveFile, event.OpSyncFile, event.OpSyncDir, event.OpSyncFs:
	default:
		return
	}
	at := storeOnNode{node, e.IO.Machine()}
	live := cl.Store(node, at.store)
	if live == nil {
		return
	}
	next := ioKind{e.Op, e.File.Kind, e.Durable}
	pair := ioPair{c.submitted[at], next, live.State(), at.store.Role == event.RoleShard}
	c.submitted[at] = next
	n := c.pairs[pair] + 1
	if !isCutAt(n) || rand.Mix2(cl.Seed(), cl.Event())%c.oneIn != 0 {
		c.pairs[pair] = n
		return
	}
	// What damaged files recover to is unknown, so the cut waits for the pair's next occurrence.
	damage := waiver.Of(waiver.Files | waiver.StaleFiles | waiver.Unsynced | waiver.Halt | waiver.MetadataLog)
	if cl.Skips(property.PowerCut, damage.On(event.NodeID(node))) ||
		cl.Skips(property.PowerCut, damage.On(event.NodeID(cl.DiskOwner(node)))) {
		return
	}
	c.pairs[pair] = n
	cl.Count(property.PowerCut)
	c.cuts++
	if text := c.cut(cl, node, live, e); text != "" {
		report(cl, violated(property.PowerCut, "broker %d, after a power cut on a copy of %s during %s: %s",
			node, at.store, e, text))
	}
}

// cut describes what a power loss during e would take from the store live, or returns "".
func (c *powerCutChecker) cut(cl *cluster.Cluster, node int, live *store.Store, e *event.Effect) string {
	seed, m := cl.Seed(), e.IO.Machine()
	r := fault.NewRand(seed, fault.StreamJournalDamage, cl.Event()<<16+uint64(c.cuts)).Seq()
	keep := func() disk.Keep { return fault.Pick(r, disk.KeepNone, disk.KeepSome, disk.KeepSome, disk.KeepAll) }
	c.arena.Reset()
	d := cl.Disk(node).CloneStore(m, c.arena)
	d.Submit(e)
	d.LosePower(disk.Crash{Seed: r.Next(), InFlight: keep(), Data: keep(), Meta: keep(), Shorn: true})

	all := cl.TrialConfig(node, seed)
	cfg := all.Metadata
	if m.Role == event.RoleShard {
		cfg = all.Shards[m.Index]
		cfg.NewDerived = func(event.TP) store.Derived { return producer.New(1 << 20) }
	}
	cfg.Machine = m
	cfg.RecheckAfter = event.Second // As in a broker, recovery verifies the damage that a passing read error has left.
	cfg.Alloc = func(size int) *event.Buffer { return event.NewBuffer(c.arena.Take(size), m) }
	s := openTrialStore(&cfg, d, r)
	if s.State() != store.Ready {
		return fmt.Sprintf("recovery ended in state %s: %s", s.State(), s.Refusal().Text)
	}
	if got, want := s.Hard(), live.Hard(); live.State() != store.Opening && got.Term < want.Term {
		return fmt.Sprintf("recovered quorum epoch %d, expected at least %d", got.Term, want.Term)
	}
	for _, want := range live.Partitions() {
		if text := diffFlushed(s.Get(want.TP()), want); text != "" {
			return fmt.Sprintf("partition %v: %s", want.TP(), text)
		}
	}
	for _, p := range s.Partitions() {
		if text := s.verifyEnd(p, cl.Ledger().Partition(p.TP())); text != "" {
			return fmt.Sprintf("partition %v: %s", p.TP(), text)
		}
	}
	return ""
}

// diffFlushed describes how the recovered partition got, which may be nil, lacks what live has reported as durable, or
// returns "".
func diffFlushed(got, live *store.Partition) string {
	want := live.Log()
	if want.Flushed() == want.Start() { // The creation of this log may not be durable yet.
		return ""
	}
	if got == nil {
		return "it is missing"
	}
	l, last := got.Log(), want.Flushed()-1
	if l.Start() > live.StagedStart() {
		return fmt.Sprintf("recovered a log that starts at %d, expected at most %d", l.Start(), live.StagedStart())
	}
	if l.Start() < want.Start() || l.End() <= last ||
		l.Start() <= last && log.EpochAt(l.Epochs(), last) != log.EpochAt(want.Epochs(), last) {
		return fmt.Sprintf("recovered [%d, %d) with epochs %v, expected the flushed records [%d, %d) with %v",
			l.Start(), l.End(), l.Epochs(), want.Start(), want.Flushed(), want.Epochs())
	}
	return ""
}

// verifyEnd reads the last segments of p. It describes damage, or a batch that differs from the one in history, or
// returns "". history may be nil.
func (s *trialStore) verifyEnd(p *store.Partition, history *ledger.Partition) string {
	l := p.Log()
	next := l.End()
	for i, size := len(l.Segments())-1, int64(0); i >= 0 && size < maxVerifiedBytes; i-- {
		next = max(l.Segments()[i].Base, l.Start())
		size += l.Segments()[i].Size
	}
	for next < l.End() && len(p.Damaged()) == 0 {
		done := s.read(store.Read{TP: p.TP(), From: next, To: l.End(), Bytes: 1 << 20, Whole: true, Beyond: true})
		if len(done.Batches) == 0 {
			return pretty.Sprintf("a read at offset %d got code %s and no batches: %+v", next, done.Code, p.Damaged())
		}
		for b := range record.Batches(done.Batches) {
			next = b.NextOffset()
			if history == nil || b.BaseOffset() < l.Rewritten() {
				continue
			}
			if want := history.Batch(b.LeaderEpoch(), next); want != nil && want.Header.CRC() != b.CRC() {
				return fmt.Sprintf("the batch at offset %d differs from the one that was appended", b.BaseOffset())
			}
		}
	}
	if len(p.Damaged()) > 0 {
		return pretty.Sprintf("recovery reports %+v, expected no damage", p.Damaged())
	}
	return ""
}

// read returns the result of r, which has no batches if the store does not finish it.
func (s *trialStore) read(r store.Read) store.ReadDone {
	done, finished := s.Read(r, &s.out)
	s.runUntil(func() bool {
		if results := s.TakeReads(); len(results) > 0 {
			done, finished = results[0], true
		}
		return finished
	})
	return done
}
