package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

const partitions = 4

// randomOp performs one random operation on the store.
func (w *world) randomOp() {
	tp := testTP(w.rng.Intn(partitions))
	m := w.model()
	l := m[tp]
	if l == nil {
		w.do(op{kind: "create", tp: tp, to: int64(w.rng.Intn(3) * 100)})
		return
	}
	p := w.store.Get(tp)
	k := w.rng.Intn(100)
	if w.appendMostly && w.rng.Intn(3) > 0 {
		k = 0
	}
	switch {
	case k < 70:
		size := w.rng.Intn(400)
		if w.large || w.rng.Intn(6) == 0 || w.cfg.DirectBytes > 0 && w.rng.Intn(3) == 0 {
			size = w.rng.Intn(9000)
		}
		if w.store.AppendCapacity() > int64(size+record.HeaderSize) {
			w.do(op{kind: "append", tp: tp, batch: w.batch(l, size)})
		}
	case k < 74:
		w.startEpoch(tp, p, l)
	case k < 77 && !w.noTruncation:
		to := l.end()
		if n := len(l.batches); n > 0 {
			to = l.batches[n-1-w.rng.Intn(min(n, 40))].BaseOffset()
		}
		if to < l.start {
			to = l.end()
		}
		w.do(op{kind: "truncate", tp: tp, to: to, epoch: p.Log().LastEpoch()})
	case k < 78 && !w.noTruncation && w.rng.Intn(4) == 0:
		w.do(op{kind: "delete", tp: tp})
		w.reads = ignoreReads(w.reads, tp)
	case k < 80:
		w.trim(tp, p, l)
	case k < 82:
		w.store.HighWater(p, p.Log().Flushed(), &w.out)
	case k < 92:
		w.read(tp, p)
	default:
		w.lookup(tp, p)
	}
}

func (w *world) startEpoch(tp event.TP, p *Partition, l *modelLog) {
	w.do(op{kind: "epoch", tp: tp, to: l.end(), epoch: p.Log().LastEpoch() + 1})
}

// burst appends many small batches to one partition, so that they are coalesced.
func (w *world) burst() {
	tp := testTP(w.rng.Intn(partitions))
	for range w.rng.Intn(24) {
		p, l := w.store.Get(tp), w.model()[tp]
		if l == nil {
			return
		}
		size := 200 + w.rng.Intn(1500)
		if w.store.AppendCapacity() > int64(size+record.HeaderSize) && !p.Rebuilding() {
			b := w.batch(l, size)
			if n := len(l.epochs); n > 0 {
				b.Stamp(b.BaseOffset(), l.epochs[n-1].Epoch) // a new epoch would close the run
			}
			w.do(op{kind: "append", tp: tp, batch: b})
		}
	}
}

// trim advances the log start to a random flushed offset, sometimes the last.
func (w *world) trim(tp event.TP, p *Partition, l *modelLog) {
	flushed := p.Log().Flushed()
	if flushed <= l.start || w.store.AppendCapacity() <= 0 {
		return
	}
	to := l.start + 1 + w.rng.Int63n(flushed-l.start)
	if w.rng.Intn(4) == 0 {
		to = flushed
	}
	w.do(op{kind: "trim", tp: tp, to: to})
}

func (w *world) read(tp event.TP, p *Partition) {
	w.cookie++
	span := p.Log().End() - p.Log().Start()
	r := Read{TP: tp, From: p.Log().Start() + w.rng.Int63n(span+1), To: p.Log().End(), Bytes: int64(w.rng.Intn(12000)),
		Cached: true, Whole: w.rng.Intn(3) > 0, Cookie: w.cookie}
	if d, now := w.store.Read(r, &w.out); now {
		w.checkRead(r, d)
		return
	}
	w.reads[r.Cookie] = r
}

func (w *world) lookup(tp event.TP, p *Partition) {
	w.cookie++
	ts := int64(w.rng.Intn(1100))
	if w.rng.Intn(3) == 0 {
		ts = event.TimestampMax
	}
	// A lookup is recorded as a Read with the timestamp in Bytes.
	w.reads[w.cookie] = Read{TP: tp, From: -1, To: p.Log().End(), Bytes: lookupKey(ts), Cookie: w.cookie}
	if len(p.trims) > 0 {
		w.reads = ignoreReads(w.reads, tp)
	}
	w.store.FindTimestamp(tp, ts, p.Log().End(), w.cookie, &w.out)
}

// lookupKey maps TimestampMax to a positive value, because a negative Bytes marks an ignored read.
func lookupKey(ts int64) int64 {
	if ts == event.TimestampMax {
		return maxKey
	}
	return ts
}

const maxKey = 1 << 40

// runTurns runs turns of random operations, with some I/O completions in between.
func (w *world) runTurns(turns int) {
	for range turns {
		for range w.rng.Intn(4) {
			w.randomOp()
		}
		if w.cfg.DirectBytes > 0 && w.rng.Intn(6) == 0 {
			w.burst()
		}
		w.turn()
		for range w.rng.Intn(3) {
			w.step()
		}
	}
}

// crash kills the store and, if power is set, simulates a power loss.
func (w *world) crash(power bool) {
	w.disk.kill()
	if power {
		keep := []float64{0, 0.5, 1}
		data := keep[w.rng.Intn(3)]
		names := data
		if w.harsh {
			names = keep[w.rng.Intn(3)]
		}
		w.disk.losePowerKeeping(data, names)
	}
	w.reads = map[uint64]Read{}
}

// recoverWithCrashes reopens the store until it is Ready, sometimes crashing during recovery.
func (w *world) recoverWithCrashes() {
	for {
		w.start()
		for range w.rng.Intn(60) {
			if w.store.State() == Ready {
				break
			}
			w.step()
		}
		if w.store.State() != Ready && w.rng.Intn(3) == 0 {
			w.disk.probes["test/crash-in-recovery"]++
			w.crash(w.rng.Intn(2) == 0)
			continue
		}
		if state := w.runUntil(Ready, Refused, Failed); state != Ready {
			w.fatal("the store is %v: %s", state, w.store.Refusal().Text)
		}
		return
	}
}

// stop stops the store cleanly, and may then lose power. Every operation must survive.
func (w *world) stop() {
	w.stopOnly()
	w.crash(w.rng.Intn(2) == 0)
}

// stopOnly stops the store without a power loss, so that unsynced index files survive.
func (w *world) stopOnly() {
	w.store.Stop(w.now, &w.out)
	w.disk.submit(&w.out)
	w.runUntil(Stopped)
	if n := len(w.disk.inFlight); n > 0 {
		w.fatal("stopped with %d operations in flight, first %v of %s",
			n, w.disk.inFlight[0].effect.Op, w.disk.inFlight[0].effect.File.Path())
	}
	if !w.store.Hard().Clean {
		w.fatal("stopped, but the hard state is not marked clean")
	}
	w.durableOps = len(w.ops)
	for f := range w.disk.volatile {
		if f.Kind != event.FileSegment && f.Kind != event.FileIndex {
			continue
		}
		if p := w.store.parts.live; !slices.ContainsFunc(p, func(p *Partition) bool {
			return p.tp == f.TP() && p.fileNamed(f) != nil
		}) {
			w.fatal("obsolete file %s remains after a clean stop", f.Path())
		}
		if f.Kind == event.FileIndex {
			continue
		}
		for data := w.segmentBytes(f, int64(len(w.disk.volatile[f]))); len(data) > 0; {
			b, rest, err := record.Parse(data)
			if err != nil || record.Verify(b) != nil {
				w.fatal("%s has trailing garbage after a clean stop", f.Path())
			}
			data = rest
		}
	}
	w.reads = map[uint64]Read{}
}

// randomizeConfig draws tight journal and memory limits for half of the seeds.
func (w *world) randomizeConfig() {
	w.cfg.ImageStep = int(w.seed/2) % 3
	w.cfg.PackFrames = w.seed%5 < 2
	w.cfg.FillBytes = int(w.seed%7/3) * 16 << 10
	if w.seed%2 == 0 {
		return
	}
	w.cfg.InFlight = 1 + w.rng.Intn(4)
	w.cfg.Writing = 1 + w.rng.Intn(w.cfg.InFlight)
	w.cfg.MaxChunks = 4 + w.rng.Intn(3)
	w.cfg.Reserve = []int64{16 << 10, 32 << 10, 96 << 10}[w.rng.Intn(3)]
	w.cfg.WriteBehind = 4 << 10 << w.rng.Intn(3)
	w.cfg.CheckpointAt = 30 + w.rng.Intn(60)
	w.cfg.SegmentBytes = 12 << 10 << w.rng.Intn(4)
	w.cfg.MaxReadBytes = 4 << 10 << w.rng.Intn(3)
	scale := w.rng.Intn(5)
	w.cfg.TailBytes, w.cfg.IndexBytes = 1<<10<<(2*scale), 64<<scale
	w.cfg.CacheBytes = []int64{1 << 20, 40 << 10, 1, 0, 1 << 20}[scale]
	w.disk.slow = w.rng.Intn(2) == 0
	w.large = w.rng.Intn(2) == 0
}

// randomizeDirect enables direct writes in three of four worlds, mostly with segments large enough for several.
func (w *world) randomizeDirect() {
	w.cfg.DirectBytes = []int{0, event.BlockSize, 2 * event.BlockSize, 6000}[w.rng.Intn(4)]
	w.cfg.DirectWrites = 1 + w.rng.Intn(4)
	if w.cfg.DirectBytes > 0 && w.rng.Intn(4) > 0 {
		w.cfg.SegmentBytes = 24 << 10 << w.rng.Intn(4)
		w.cfg.MaxFrame = 32 << 10 << w.rng.Intn(2) // allows long runs
	}
}
