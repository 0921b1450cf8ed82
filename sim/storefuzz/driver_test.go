package storefuzz

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

var trace = flag.Bool("steps", false, "print each operation, disk effect and probe")

// fuzzer is the state of one seed.
type fuzzer struct {
	rand     *fault.Seq
	memory   *memory
	cfg      store.Config
	workload workload
	disk     *disk.Disk
	now      event.Time
	probes   map[string]int

	reportsSpace bool

	logs    []*history
	batches []record.Batch // all that were appended
	serial  int
	cookie  uint64

	// A crash ends these.
	store       *store.Store
	out         event.Buf
	pending     []event.Effect // disk operations in flight
	reads       map[uint64]func(event.Code, []record.Batch)
	replacement *replacement
	failWrite   bool // the next write fails
}

// memory is shared by consecutive seeds, which would otherwise spend most of their time in the allocator.
type memory struct {
	arena         *disk.Arena
	noise, poison []byte
	released      map[int][][]byte // by size
}

func newMemory() *memory {
	m := &memory{
		arena: disk.NewArena(64 << 20), noise: make([]byte, 256<<10), poison: bytes.Repeat([]byte{0xdb}, 4096),
		released: map[int][][]byte{},
	}
	_, _ = rand.NewChaCha8([32]byte{}).Read(m.noise) // It never fails.
	return m
}

// allocate returns a buffer whose contents do not depend on earlier seeds.
func (m *memory) allocate(size int) *event.Buffer {
	if len(m.released[size]) == 0 {
		m.release(m.arena.Take(size))
	}
	free := m.released[size]
	m.released[size] = free[:len(free)-1]
	return event.NewBuffer(free[len(free)-1], event.Machine{})
}

// release overwrites data, to expose a use after its release.
func (m *memory) release(data []byte) {
	for at := 0; at < len(data); at += len(m.poison) {
		copy(data[at:], m.poison)
	}
	m.released[len(data)] = append(m.released[len(data)], data)
}

// failure is the value with which a seed panics if the store is wrong.
type failure string

func failf(format string, args ...any) { panic(failure(fmt.Sprintf(format, args...))) }

func (f *fuzzer) tracef(format string, args ...any) {
	if *trace {
		fmt.Printf("%9d us %s\n", f.now/event.Microsecond, fmt.Sprintf(format, args...))
	}
}

// endTurn takes the store's results and executes its effects.
func (f *fuzzer) endTurn() {
	if f.replacement != nil {
		f.advanceReplacement()
	}
	f.store.EndTurn(f.now, &f.out)
	f.store.TakeFlushed()
	f.store.TakeScrubbed()
	f.observe()
	results := f.store.TakeReads()
	for i := range results {
		f.completeRead(&results[i])
	}
	for _, name := range f.out.Probes() {
		f.probes[name]++
		if *trace {
			f.tracef("  probe %s", name)
		}
	}
	for i, effects := 0, f.out.Effects(); i < len(effects); i++ {
		e := &effects[i]
		if e.Op == event.OpRelease {
			f.memory.release(e.Memory.Bytes)
			continue
		}
		f.tracef("  %s", e)
		if e.Op == event.OpWriteFile && e.File.Kind == event.FileIndex {
			f.checkIndexWrite(e)
		}
		f.disk.Submit(e)
		f.pending = append(f.pending, *e)
	}
	f.out.Reset()
}

// step completes a disk operation or runs the timers. An idle store waits for its deadline, but not beyond until.
func (f *fuzzer) step(until event.Time) {
	f.now += event.Time(f.rand.Below(200)) * event.Microsecond
	switch deadline := f.store.NextDeadline(); {
	case len(f.pending) == 0:
		f.now = max(f.now, min(deadline, until))
		if f.now >= deadline {
			f.store.OnTick(f.now, &f.out)
		}
	case f.now >= deadline && f.rand.OneIn(3):
		f.store.OnTick(f.now, &f.out)
	default:
		f.completeIO()
	}
	f.endTurn()
}

func (f *fuzzer) completeIO() {
	i := f.rand.Below(len(f.pending))
	for try := 0; try < 8 && f.workload.slowDisk && f.pending[i].File.Kind != event.FileChunk; try++ {
		i = f.rand.Below(len(f.pending))
	}
	if f.workload.slowReads && f.pending[i].Op == event.OpReadFile && !f.rand.OneIn(32) {
		return
	}
	var ev event.Event
	if e := &f.pending[i]; f.failWrite && e.Op == event.OpWriteFile {
		f.failWrite = false
		f.disk.Fail(e.IO, event.StatusIOError, f.rand.Next(), &ev)
	} else {
		f.disk.Complete(e.IO, &ev)
	}
	f.tracef("%s: %s", ev.Status, &f.pending[i])
	f.pending = slices.Delete(f.pending, i, i+1)
	ev.Now = f.now
	f.store.OnIO(&ev, &f.out)
}

// runSteps takes at most the given number of steps, and reports whether done has become true.
func (f *fuzzer) runSteps(steps int, done func() bool) bool {
	f.endTurn()
	for ; steps > 0 && !done(); steps-- {
		f.step(f.now + event.Second)
	}
	return done()
}

func (f *fuzzer) runUntil(what string, done func() bool) {
	if !f.runSteps(20_000, done) {
		failf("the store has not finished %s, and is %s %s", what, f.store.State(), f.store.Refusal().Text)
	}
}

func (f *fuzzer) runTo(until event.Time) {
	for f.now < until {
		f.step(until)
	}
}

func (f *fuzzer) isIn(state store.State) func() bool {
	return func() bool { return f.store.State() == state }
}
