package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
)

// Control entries must never use the journal space that a checkpoint needs to finish. The test combines a four-block
// reserve, slow segment I/O, and constant creation and deletion of partitions.
func TestStore_ControlEntriesNeverFillTheRing(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills the journal many times")
	seeds := testsize.Pick[int64](20, 40, 40)
	throttled := 0
	for seed := range seeds {
		w := newWorld(t, seed)
		w.cfg.Reserve, w.cfg.InFlight, w.cfg.Writing = 16<<10, int(seed)%4+1, 1
		w.disk.slow, w.large, w.noTruncation = true, true, true
		first, next := 10, 10
		w.recoverWithCrashes()
		for range 300 {
			for range w.rng.Intn(6) {
				w.randomOp()
			}
			switch k := w.rng.Intn(3); {
			case k == 0:
				w.do(op{kind: "create", tp: testTP(next)})
				next++
			case k == 1 && next > first:
				w.do(op{kind: "delete", tp: testTP(first)})
				first++
			}
			w.turn()
			for range w.rng.Intn(2) {
				w.step()
			}
		}
		for n := 0; len(w.store.writer.inFlight) > 0 || !w.store.journal.Idle(); n++ {
			w.step()
			if n > 5000 {
				w.fatal("journal stalled: checkpoint in phase %d waits for %d files and frame %d; durable bound is %d",
					w.store.ckpt.phase, w.store.ckpt.pendingFiles, w.store.ckpt.last, w.store.journal.Durable())
			}
		}
		throttled += w.disk.probes["store/throttled"]
		w.crash(true)
		w.recoverWithCrashes()
		w.verify()
	}
	if throttled == 0 {
		t.Error("the journal never filled up")
	}
}

// A truncation here would abort the checkpoint, and the next one would take another frame from the reserve.
func TestStore_TruncationsLeaveTheReserveToTheCheckpoint(t *testing.T) {
	w, tp := newWorld(t, 1), testTP(0)
	w.cfg.Reserve, w.cfg.SegmentBytes = 16<<10, 1<<20
	w.recoverWithCrashes()
	w.do(op{kind: "create", tp: tp})
	p := w.store.Get(tp)
	finishSlowOp := w.store.segments.beginOp(p, p.active())
	for w.store.AppendCapacity() > 200 {
		w.appendAndFlush(100)
		w.runFor(10 * event.Millisecond)
	}
	if w.store.CanTruncate(p) {
		t.Error("the store admits a truncation while its full journal waits for the checkpoint")
	}
	finishSlowOp(&w.out)
	w.turn()
	w.runFor(event.Second)
	if !w.store.CanTruncate(p) {
		t.Error("the store admits no truncation after the checkpoint")
	}
}

// While a checkpoint is stalled, entries that arrive one at a time must leave space for the checkpoint that replaces
// it.
func TestStore_ReserveOutlastsAStalledCheckpoint(t *testing.T) {
	for _, tt := range []struct {
		name     string
		fullDisk bool
		operate  func(w *world, p *Partition, round int)
	}{
		{"trims", true, func(w *world, p *Partition, _ int) {
			if w.store.CanTrim() {
				w.do(op{kind: "trim", tp: p.TP(), to: p.StagedStart() + 1})
			}
		}},
		{"deletions", true, func(w *world, _ *Partition, round int) {
			w.do(op{kind: "create", tp: testTP(10 + round)})
			w.do(op{kind: "delete", tp: testTP(10 + round)})
		}},
		{"recreations", false, func(w *world, _ *Partition, _ int) {
			w.do(op{kind: "delete", tp: testTP(1)})
			w.do(op{kind: "create", tp: testTP(1)})
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w, tp := newWorld(t, 1), testTP(0)
			w.cfg.Reserve, w.cfg.SegmentBytes = 16<<10, 1<<20
			w.recoverWithCrashes()
			w.do(op{kind: "create", tp: tp})
			w.do(op{kind: "create", tp: testTP(1)})
			p := w.store.Get(tp)
			finishSlowOp := w.store.segments.beginOp(p, p.active())
			for w.store.AppendCapacity() > 200 {
				w.appendAndFlush(100)
				w.runFor(10 * event.Millisecond)
			}
			if tt.fullDisk {
				w.disk.limit = w.disk.used()
				finishSlowOp(&w.out)
				w.turn()
				w.runFor(event.Second)
			}
			if got := w.store.Full(); got != tt.fullDisk {
				t.Fatalf("Full() = %t, want %t", got, tt.fullDisk)
			}
			for round := range 10 {
				tt.operate(w, p, round)
				w.turn()
				w.runFor(50 * event.Millisecond)
			}
			w.do(op{kind: "delete", tp: tp}) // This aborts the checkpoint.
			if !tt.fullDisk {
				finishSlowOp(&w.out)
			}
			w.disk.limit = 0
			w.turn()
			w.runFor(3 * event.Second)
			if got := w.store.AppendCapacity(); got <= 0 {
				t.Fatalf("got an append capacity of %d, want a checkpoint to have freed the journal", got)
			}
			w.crash(true)
			w.recoverWithCrashes()
			w.verify()
		})
	}
}

// The move of a retained range can give a file its final length, although the segment writer has nothing left to do.
// A checkpoint that overlooked this would never end, and so the journal would stay full.
func TestCheckpoint_NoticesAnyOperationThatCompletesAFile(t *testing.T) {
	w, tp := newWorld(t, 1), testTP(0)
	w.recoverWithCrashes()
	w.do(op{kind: "create", tp: tp})
	w.appendAndFlush(100)
	w.runFor(3 * event.Second)
	p := w.store.Get(tp)
	f := p.active()
	endMove := w.store.segments.beginOp(p, f)
	f.exact = true
	f.SetLength(0)

	want := w.store.ckpt.generation + 1
	w.store.ckpt.begin(&w.out)
	w.turn()
	if !f.awaited {
		t.Fatal("the checkpoint does not wait for the incomplete file")
	}
	f.SetLength(f.FinalLength())
	endMove(&w.out)
	w.turn()
	w.runFor(event.Second)
	if got := w.store.ckpt.generation; got < want {
		t.Errorf("got checkpoint %d in phase %d, want checkpoint %d to be durable", got, w.store.ckpt.phase, want)
	}
}
