package store

import (
	"bytes"
	"encoding/binary"
	"flag"
	"runtime/debug"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/seeds"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// The fuzzer tests the store against the model of its world:
//
//	draw a configuration -> recover -> random operations -> stop, kill, power loss or write error
//	                           ^                                           |
//	                           +---- compare with the model <- damage a redundant block
//
// Each seed draws every feature separately: direct and oversized writes, packed frames, retained chunks, segment
// reuse, replaced segments, erasure, scrubbing, the caches and a full disk. It checks that:
//
//   - Each log recovers to a state that it has had since the last one that the store reported as durable.
//   - Reads, timestamp lookups, index files and derived state match the model, and no damage is reported.
//   - A clean stop loses nothing, and leaves no obsolete file.
//   - An idle store flushes everything, and erases removed records in time.
//
// TestRecovery_InterruptionLosesNothing damages the records of the same worlds.

var traceSteps = flag.Bool("steps", false, "print each operation and disk effect of the fuzzer")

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
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // The heap is small, and most of it is garbage.
	probes := map[string]int{}
	fixed := seeds.Run(t, testsize.Pick(100, 400, 400), func(seed uint64) {
		for name, n := range runFuzzer(t, int64(seed)) {
			probes[name] += n
		}
	})
	for _, name := range witnesses {
		if fixed && probes[name] == 0 {
			t.Errorf("no seed has reached %s", name)
		}
	}
}

// fuzzer is a world that uses all features of the store.
type fuzzer struct {
	*world
	logs         int
	operations   []operation // each as often as its weight
	largeOneIn   int         // the share of batches that may exceed a block
	appended     []op        // all appends so far; a batch's label is its index
	acknowledged int         // how many of them; set only for interrupted recoveries
	removals     [partitions]int
	replacement  *replacement
}

type operation func(tp event.TP, p *Partition, l *modelLog)

func pick[T any](w *world, choices ...T) T { return choices[w.rng.Intn(len(choices))] }

func (w *world) oneIn(n int) bool { return w.rng.Intn(n) == 0 }

// newFuzzer returns a fuzzer whose limits are so small that a few hundred operations reach them.
func newFuzzer(t testing.TB, seed int64) *fuzzer {
	const ms = event.Millisecond
	w := newWorld(t, seed)
	c, n := &w.cfg, w.rng.Intn
	c.MaxChunks, c.MaxFrame, c.Reserve = 4+n(3), 32<<10<<n(2), pick[int64](w, 16<<10, 32<<10, 96<<10)
	c.InFlight, c.SealAfter, c.PackFrames, c.FillBytes = 1+n(4), pick(w, ms, ms, 20*ms), w.oneIn(2), n(3)*16<<10
	c.Writing, c.DiskReserve = 1+n(c.InFlight), pick[int64](w, 0, 0, 16<<10)
	c.DirectBytes, c.DirectWrites = pick(w, 0, 4096, 6000, 8192), 1+n(4)
	c.WriteBehind, c.CheckpointAt, c.ImageStep, c.SegmentBytes = 4<<10<<n(3), 30+n(60), n(3), 12<<10<<n(5)
	c.TailBytes, c.CacheBytes = 1<<10<<(2*n(5)), pick[int64](w, 0, 1, 40<<10, 1<<20)
	c.CacheReadAge, c.IndexBytes = pick(w, 0, 10*ms), pick[int64](w, 0, 64, 256, 1024)
	c.MaxReads, c.MaxReadBytes = n(3), 4<<10<<n(3)
	c.ScrubPeriod, c.ScrubRate, c.EraseAfter = pick(w, 0, 0, 0, 10*ms, 100*ms), 1<<30, pick(w, 0, 5*ms, 200*ms, 2000*ms)
	c.Reuse = ReuseConfig{SparePercent: pick(w, 0, 50, 1000), DirectPercent: pick(w, 0, 0, 50)}
	if c.DirectBytes > 0 && w.oneIn(3) {
		c.LargestBatch = 80 << 10
	}
	if w.oneIn(3) { // The store retains chunks only if several fill between two checkpoints.
		c.MaxChunks, c.Reserve, c.CheckpointAt, c.CheckpointAge = 10, 16<<10, 20+n(31), event.Second
		c.SegmentBytes *= 4
		c.DirectBytes = pick(w, c.DirectBytes, 8800, 40<<10)
		c.Retain = RetainConfig{
			MaxRanges: pick(w, 8, 24, 1000), Percent: 5, Slack: 256 << 10 << n(5), FanIn: 2, MaxAge: 20 * ms << n(9),
		}
	}
	if c.LargestBatch > 0 {
		c.DirectBytes = min(c.DirectBytes, 8800)
	}
	if c.EraseAfter > 0 { // The eraser needs a chunk besides the active one, the reserve and a frame.
		c.MaxChunks = max(c.MaxChunks, 3+int((c.Reserve+int64(c.MaxFrame)-1)/c.ChunkSize))
	}
	f := &fuzzer{world: w, logs: 1 + n(partitions)}
	w.harsh, w.disk.watch = true, f.watchEffect
	return f
}

// runFuzzer runs one seed, and returns the probes that it has reached.
func runFuzzer(t testing.TB, seed int64) map[string]int {
	f := newFuzzer(t, seed)
	rounds, turns, probes := 6, 80, f.disk.probes
	if f.cfg.Retain.MaxRanges > 0 {
		rounds, turns = 3, 300
	}
	f.recoverWithCrashes()
	for range rounds {
		began, scrubs := f.now, probes["store/scrub-ended-a-round"]
		f.runWorkload(f.rng.Intn(turns))
		f.endProcess()
		// The first of these rounds may have begun earlier, and the second may follow it at once.
		if n := probes["store/scrub-ended-a-round"] - scrubs; event.Time(n-2)*f.cfg.ScrubPeriod > f.now-began {
			f.fatal("the scrubber has ended %d rounds in %s, want one in %s", n, f.now-began, f.cfg.ScrubPeriod)
		}
		f.recoverWithCrashes()
		f.verify()
		f.checkIndexes()
	}
	if probes["store/scrub-doubted"] > 0 {
		f.fatal("the scrubber has suspected an intact segment")
	}
	return probes
}

// drawWorkload often omits an operation, because some states are reached only in its absence.
func (f *fuzzer) drawWorkload() {
	f.operations, f.largeOneIn = nil, pick(f.world, 1, 1, 3, 6)
	f.disk.slow, f.disk.slowReads = f.oneIn(3), f.oneIn(4)
	add := func(o operation, weights ...int) {
		for range pick(f.world, weights...) {
			f.operations = append(f.operations, o)
		}
	}
	add(f.appendOne, 40, 70, 200)
	add(f.appendBurst, 0, 6)
	add(f.startEpoch, 4)
	add(f.truncate, 0, 3, 8)
	add(f.delete, 0, 0, 1)
	add(f.trimAnywhere, 0, 2, 6)
	add(func(_ event.TP, p *Partition, _ *modelLog) { f.store.HighWater(p, p.Log().Flushed(), &f.out) }, 2)
	add(func(tp event.TP, p *Partition, _ *modelLog) { f.read(tp, p) }, 10)
	add(func(tp event.TP, p *Partition, _ *modelLog) { f.lookup(tp, p) }, 6)
	add(f.beginReplacement, 0, 0, 4)
	add(func(event.TP, *Partition, *modelLog) {
		f.disk.limit = pick(f.world, 0, f.disk.used()+f.rng.Int63n(48<<10))
	}, 0, 0, 0, 2)
	add(func(event.TP, *Partition, *modelLog) { f.store.SetFreeSpace(1 << (12 + f.rng.Intn(13))) }, 0, 0, 0, 0, 4)
}

// runWorkload runs turns of a new mix of operations, with some disk completions between them.
func (f *fuzzer) runWorkload(turns int) {
	for f.drawWorkload(); turns > 0 && f.store.State() == Ready; turns-- {
		for range f.rng.Intn(4) {
			tp := testTP(f.rng.Intn(f.logs))
			if p := f.store.Get(tp); p != nil {
				pick(f.world, f.operations...)(tp, p, f.model()[tp])
			} else if f.store.CanRecreate() {
				f.do(op{kind: "create", tp: tp, to: int64(f.rng.Intn(3) * 100)})
			}
		}
		f.advanceReplacement()
		f.turn()
		for range pick(f.world, 0, 1, 1, 2, 2, 8) {
			f.advanceReplacement()
			f.stepUntil(f.now + 20*event.Millisecond)
		}
		for _, p := range f.store.Partitions() {
			if len(p.Damaged()) > 0 {
				f.fatal("partition %d reports %+v, want no damage", p.tp.Partition, p.Damaged())
			}
		}
	}
	f.disk.slowReads, f.disk.limit = false, 0
}

// A label is labelMagic and the index of a batch in fuzzer.appended, twice. It starts and ends the batch's records.
const (
	labelMagic = "\xffLABEL\xfe\xfd"
	labelSize  = 16
)

// appendLabeled appends a batch of a little more than size bytes, if the store admits it.
func (f *fuzzer) appendLabeled(tp event.TP, p *Partition, size int, sameEpoch bool) {
	size += 2 * labelSize
	if f.oneIn(16) { // The batch ends at a block boundary.
		size += -(int(p.Log().Active().Size) + record.HeaderSize + size) & (event.BlockSize - 1)
	}
	b, be, index := f.batch(f.model()[tp], size), binary.BigEndian, uint32(len(f.appended))
	label := be.AppendUint32(be.AppendUint32([]byte(labelMagic), index), ^index)
	copy(b[record.HeaderSize:], label)
	copy(b[len(b)-labelSize:], label)
	be.PutUint32(b[17:], b.ComputeCRC())
	if sameEpoch {
		b.Stamp(b.BaseOffset(), max(p.Log().LastEpoch(), 0))
	}
	if f.store.PrepareAppend(f.now, p, len(b), b.MaxTimestamp(), &f.out) == Admitted {
		f.appended = append(f.appended, op{kind: "append", tp: tp, batch: b})
		f.do(f.appended[index])
	}
}

func (f *fuzzer) appendOne(tp event.TP, p *Partition, _ *modelLog) {
	limit := 400
	if f.cfg.LargestBatch > 0 && f.oneIn(20) {
		limit = int(f.cfg.LargestBatch) - 2*event.BlockSize
	} else if f.oneIn(f.largeOneIn) {
		limit = 9000
	}
	f.appendLabeled(tp, p, f.rng.Intn(limit), false)
}

// appendBurst appends small batches of one epoch, which the store may coalesce into a direct write.
func (f *fuzzer) appendBurst(tp event.TP, p *Partition, _ *modelLog) {
	for range f.rng.Intn(24) {
		f.appendLabeled(tp, p, 200+f.rng.Intn(1500), true)
	}
}

func (f *fuzzer) truncate(tp event.TP, p *Partition, l *modelLog) {
	to := l.end()
	if n := len(l.batches); n > 0 {
		to = l.batches[n-1-f.rng.Intn(min(n, pick(f.world, 2, 8, 40)))].BaseOffset()
	}
	if to < max(l.start, p.Log().Rewritten()) { // A replica resets its log instead.
		to = l.end()
	}
	if f.store.CanTruncate(p) {
		f.removals[tp.Partition]++
		f.do(op{kind: "truncate", tp: tp, to: to, epoch: p.Log().LastEpoch()})
	}
}

func (f *fuzzer) delete(tp event.TP, _ *Partition, _ *modelLog) {
	f.removals[tp.Partition]++
	f.do(op{kind: "delete", tp: tp})
	ignoreReads(f.reads, tp)
}

func (f *fuzzer) trimAnywhere(tp event.TP, p *Partition, l *modelLog) {
	if flushed := p.Log().Flushed(); flushed > l.start && f.store.CanTrim() {
		anywhere := l.start + 1 + f.rng.Int63n(flushed-l.start)
		segmentEnd := min(flushed, p.Log().Segments()[p.Log().Find(l.start)].End)
		f.do(op{kind: "trim", tp: tp, to: pick(f.world, anywhere, anywhere, segmentEnd, flushed)})
	}
}

// replacement is a copy of sealed segments without their trimmed batches, as the cleaner makes one.
type replacement struct {
	tp       event.TP
	removals int
	base     int64
	batches  []record.Batch // those that are not copied yet
	end      int64
}

func (f *fuzzer) beginReplacement(tp event.TP, p *Partition, l *modelLog) {
	sealed := p.Log().Segments()[:len(p.files)-1]
	if f.replacement != nil || len(sealed) == 0 || p.Rebuilding() {
		return
	}
	first := f.rng.Intn(len(sealed))
	end := sealed[min(first+f.rng.Intn(2), len(sealed)-1)].End
	if batches := l.between(max(sealed[first].Base, p.Log().Start()), end); len(batches) > 0 &&
		end <= p.Log().Flushed() {
		f.replacement = &replacement{tp, f.removals[tp.Partition], batches[0].BaseOffset(), batches, end}
		f.store.Rewriter().Begin(p, f.replacement.base)
	}
}

func (f *fuzzer) advanceReplacement() {
	r, rewriter := f.replacement, f.store.Rewriter()
	if r == nil {
		return
	}
	p, status := f.store.Get(r.tp), RewriteDone
	if f.store.State() != Ready || f.store.Full() || f.removals[r.tp.Partition] != r.removals ||
		p.Log().Start() >= r.end || p.Log().Segments()[0].Base > r.base {
		status = RewriteNoSpace
	}
	for status == RewriteDone && len(r.batches) > 0 {
		status = rewriter.Write(&f.out)
		if status == RewriteDone {
			rewriter.Add(r.batches[0])
			r.batches = r.batches[1:]
		}
	}
	if status == RewriteDone {
		state := p.Log().Compaction()
		state.Rewritten = max(state.Rewritten, r.end)
		status = rewriter.Commit(state, r.base%2 == 0, &f.out)
	}
	if status != RewritePending {
		f.abandonReplacement()
	}
}

func (f *fuzzer) abandonReplacement() {
	f.store.Rewriter().Abandon()
	f.replacement = nil
}

// endProcess ends the store in one of the ways in which its process can end, and may damage a control file.
func (f *fuzzer) endProcess() {
	switch f.rng.Intn(10) {
	case 0:
		f.abandonReplacement()
		f.runWhile("its writes to a disk that was full", f.store.Full)
		f.stopOnly()
		f.checkIndexes()
	case 1:
		f.abandonReplacement()
		f.runWhile("its writes to a disk that was full", f.store.Full)
		f.store.Stop(f.now, &f.out)
		f.turn()
		for steps := f.rng.Intn(100); steps > 0 && f.store.State() != Stopped; steps-- {
			f.step()
		}
	case 2:
		f.abandonReplacement()
		f.checkIdle()
	case 3:
		f.disk.failNext = event.OpWriteFile
		f.runWorkload(20)
		for steps := f.rng.Intn(20); steps > 0 && len(f.disk.inFlight) > 0; steps-- {
			f.step()
		}
	}
	lostPower := !f.oneIn(3)
	f.crash(lostPower)
	f.replacement, f.disk.failNext = nil, 0
	if f.oneIn(4) {
		file := checkpointFile(f.rng.Int63n(2))
		f.damage(file, pick(f.world, 0, floorBlock(int64(len(f.disk.volatile[file]))/2)))
	} else if lostPower && f.oneIn(3) {
		file, slot := pick(f.world, hardFile, identityFile), f.rng.Intn(2)
		data := f.disk.volatile[file]
		if _, err := DecodeHardState(data[(1-slot)*slotSize:]); err == nil ||
			bytes.Equal(data[:slotSize], data[slotSize:]) {
			f.damage(file, int64(slot*slotSize))
		}
	}
}

func (f *fuzzer) damage(file event.File, at int64) {
	if f.oneIn(2) {
		blockFault{file, at, "zero"}.inject(f.world)
		return
	}
	from := int(at) + 24 + f.rng.Intn(24)
	f.modifyFile(file, corrupt(from, from+1))
}
