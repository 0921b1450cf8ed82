package storefuzz

import (
	"bytes"
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/seeds"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// witnesses are probes that the fixed seeds must reach, so that no feature drops out unnoticed.
var witnesses = []string{
	"journal/torn-tail", "journal/filled", "journal/chunk-erased", "store/direct", "store/direct-torn",
	"store/oversized", "store/throttled", "store/no-space", "store/read-only", "store/chunks-retained",
	"store/chunk-recycled", "store/chunks-removed", "store/range-moved", "store/read-chunks", "store/segment-reused",
	"store/excess-blocks-removed", "store/segments-replaced", "store/read-restarted", "store/scrub-ended-a-round",
	"store/slot-corrupt", "store/checkpoint-mirror-corrupt", "store/set-split", "store/read-merged-set",
	"store/window-shared",
}

func TestFuzzStore(t *testing.T) {
	m, probes := newMemory(), map[string]int{}
	fixed := seeds.Run(t, testsize.Pick(200, 500, 500), func(seed uint64) {
		if text := runSeed(seed, m, probes); text != "" {
			t.Errorf("%s\nThe flag -steps shows how it happened.", text)
		}
	})
	for _, name := range witnesses {
		if fixed && probes[name] == 0 {
			t.Errorf("no seed has reached %s", name)
		}
	}
}

// These seeds have found bugs that the fixed ones do not reach.
func TestFuzzStore_Regressions(t *testing.T) {
	m := newMemory()
	for seed, bug := range map[uint64]string{
		270103921:  "recovery removes the directory of a recreated partition with a torn direct write",
		270406535:  "removed records stay in a journaled block past their deadline",
		1381423784: "recovery waits for a journal that may not grow until the reserve is back",
	} {
		if text := runSeed(seed, m, map[string]int{}); text != "" {
			t.Errorf("seed %d (%s): %s", seed, bug, text)
		}
	}
}

// runSeed describes the failure of a seed, or returns "". It adds to the counts in probes.
func runSeed(seed uint64, m *memory, probes map[string]int) (text string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			text = string(r)
		default:
			text = fmt.Sprintf("%v\n%s", r, debug.Stack())
		}
	}()
	m.arena.Reset()
	clear(m.released)
	r := fault.NewRand(seed, 0, 0).Seq()
	f := &fuzzer{rand: r, memory: m, cfg: drawConfig(r), disk: disk.NewIn(m.arena), now: 1, probes: probes}
	f.cfg.Alloc = m.allocate
	f.reportsSpace = seed%4 == 0
	f.tracef("%+v", f.cfg)
	for i := range int32(r.Between(1, 4)) {
		f.logs = append(f.logs, &history{tp: event.TP{Topic: event.UUID{1}, Partition: i}, versions: []version{{}}})
	}
	doubted := probes["store/scrub-doubted"]
	f.reopen()
	rounds, turns := 6, 80
	if f.cfg.Retain.MaxRanges > 0 {
		rounds, turns = 3, 300
	}
	for range rounds {
		f.workload = drawWorkload(r)
		began, scrubs := f.now, probes["store/scrub-ended-a-round"]
		f.runTurns(r.Below(turns))
		f.workload.slowReads = false
		f.endProcess()
		// The first of these rounds may have begun earlier, and the second may follow it at once.
		if n := probes["store/scrub-ended-a-round"] - scrubs; event.Time(n-2)*f.cfg.ScrubPeriod > f.now-began {
			failf("the scrubber has ended %d rounds in %s, want one in %s", n, f.now-began, f.cfg.ScrubPeriod)
		}
		f.reopen()
	}
	if probes["store/scrub-doubted"] > doubted {
		failf("the scrubber has suspected an intact segment")
	}
	return ""
}

// runTurns runs turns of random operations, with some disk completions between them.
func (f *fuzzer) runTurns(turns int) {
	for ; turns > 0 && f.store.State() == store.Ready; turns-- {
		for range f.rand.Below(4) {
			f.operate()
		}
		f.endTurn()
		for range fault.Pick(f.rand, 0, 1, 1, 2, 2, 8) {
			f.step(f.now + 20*millisecond)
		}
	}
}

// endProcess ends the store in one of the ways in which its process can end.
func (f *fuzzer) endProcess() {
	f.disk.SetCapacity(0)
	switch ending := f.rand.Below(10); ending {
	case 0, 1:
		f.runUntil("its writes to a disk that was full", func() bool { return !f.store.Full() })
		f.abandonReplacement()
		f.tracef("stop")
		f.store.Stop(f.now, &f.out)
		if ending == 0 {
			f.runUntil("its stop", f.isIn(store.Stopped))
		}
		if f.runSteps(f.rand.Below(100), f.isIn(store.Stopped)) {
			f.checkStopped()
			for _, h := range f.logs {
				h.versions = []version{h.latest()}
			}
		}
	case 2:
		f.abandonReplacement()
		f.checkIdle()
	case 3:
		f.failWrite = true
		f.runTurns(20)
		f.runSteps(f.rand.Below(20), func() bool { return len(f.pending) == 0 })
	}
	lostPower := f.crash()
	if f.rand.OneIn(4) {
		f.damageCheckpoint()
	} else if lostPower && f.rand.OneIn(3) {
		f.damageSlot()
	}
}

// crash kills the process or cuts the power.
func (f *fuzzer) crash() (lostPower bool) {
	keep := func() disk.Keep { return fault.Pick(f.rand, disk.KeepNone, disk.KeepSome, disk.KeepSome, disk.KeepAll) }
	c := disk.Crash{Seed: f.rand.Next(), InFlight: keep(), Data: keep(), Meta: keep(), Shorn: f.rand.OneIn(2)}
	lostPower = !f.rand.OneIn(3)
	f.tracef("crash %+v, power loss: %t", c, lostPower)
	if lostPower {
		f.disk.LosePower(c)
	} else {
		f.disk.Kill(c)
	}
	f.disk.SetCapacity(0)
	return lostPower
}

// damageCheckpoint damages one half of a checkpoint file.
func (f *fuzzer) damageCheckpoint() {
	file := event.File{Kind: event.FileCheckpoint, Store: f.cfg.Machine, Base: int64(f.rand.Below(2))}
	size, _ := f.disk.Size(file)
	f.damage(file, fault.Pick(f.rand, 0, size/2&^(event.BlockSize-1)))
}

// damageSlot damages a slot of the hard state or the sidecar, if the other slot is intact.
func (f *fuzzer) damageSlot() {
	file := event.File{Kind: fault.Pick(f.rand, event.FileHardState, event.FileSidecar), Store: f.cfg.Machine}
	data, slot := f.disk.View(file), f.rand.Below(2)
	half := len(data) / 2
	if _, err := store.DecodeHardState(data[(1-slot)*half:]); err == nil || bytes.Equal(data[:half], data[half:]) {
		f.damage(file, int64(slot*half))
	}
}

func (f *fuzzer) damage(file event.File, block int64) {
	f.tracef("damage at byte %d of %s", block, file.Path())
	if f.rand.OneIn(2) {
		f.disk.Zero(file, block)
	} else {
		f.disk.FlipBit(file, block+int64(f.rand.Between(24, 48)), 0)
	}
}

// reopen recovers the store, sometimes with further crashes, and compares it with the model.
func (f *fuzzer) reopen() {
	var possible [][]version
	for _, h := range f.logs {
		possible = append(possible, h.versions)
	}
	for {
		f.out = event.Buf{Probing: true}
		f.pending, f.replacement, f.failWrite = nil, nil, false
		f.reads = map[uint64]func(event.Code, []record.Batch){}
		f.store = store.New(f.cfg)
		f.store.AllowRetainedChunks()
		f.store.Open(f.now, &f.out)
		if !f.rand.OneIn(3) || f.runSteps(f.rand.Below(100), f.isIn(store.Ready)) {
			break
		}
		f.crash()
	}
	f.runUntil("its recovery", f.isIn(store.Ready))
	for i, h := range f.logs {
		h.versions = []version{f.matchVersion(h, possible[i])}
	}
	f.checkIndexes()
}
