package store

import (
	"errors"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// newSpaceWorld returns a store with a reserve and one partition, which writes small batches only at checkpoints.
func newSpaceWorld(t testing.TB) *world {
	w := newWorld(t, 1)
	w.cfg.DirectBytes, w.cfg.DirectWrites = 2*event.BlockSize, 4
	w.cfg.SegmentBytes, w.cfg.DiskReserve = 8<<20, 128<<10
	w.cfg.MaxChunks, w.cfg.WriteBehind, w.cfg.CheckpointAge = 32, 1<<20, 1000*event.Second
	w.start()
	w.runUntil(Ready)
	w.do(op{kind: "create", tp: testTP(0)})
	w.turn()
	w.runFor(2 * w.cfg.CheckpointAge)
	return w
}

// fillWhileMeasuring appends batches of the given size until free bytes are used up. It calls check before each.
func (w *world) fillWhileMeasuring(free int64, size int, check func(free int64) error) error {
	deadline := w.now + w.cfg.CheckpointAge
	for w.disk.limit = w.disk.used() + free; !w.store.Full(); w.runFor(10 * event.Millisecond) {
		if w.now > deadline {
			return fmt.Errorf("got the capacity %d of at most %d, want %d",
				w.store.AppendCapacity(), w.store.MaxBatch(), size)
		}
		w.store.SetFreeSpace(w.disk.limit - w.disk.used())
		if err := check(w.disk.limit - w.disk.used()); err != nil {
			return err
		}
		if w.store.AppendCapacity() >= int64(size) {
			w.appendAndFlush(size)
		}
	}
	return nil
}

func checkPreallocationIsBounded(t testing.TB) error {
	w := newSpaceWorld(t)
	return w.fillWhileMeasuring(2<<20, 12_000, func(free int64) error {
		if ahead := w.spareBytes(); ahead > free/2+event.BlockSize {
			return fmt.Errorf("got %d preallocated and %d free bytes, want at most half as many", ahead, free)
		}
		return nil
	})
}

func checkPreallocationIsReleased(t testing.TB) error {
	return errors.Join(checkReleaseAt(t, 100<<10, false), checkReleaseAt(t, 1<<20, true))
}

func checkReleaseAt(t testing.TB, free int64, low bool) error {
	w := newSpaceWorld(t)
	for w.spareBytes() < 100<<10 {
		w.appendAndFlush(12_000)
		w.runFor(10 * event.Millisecond)
	}
	w.store.SetFreeSpace(free)
	w.store.SetLowSpace(low, &w.out)
	w.turn()
	w.runFor(event.Second)
	w.verify()
	if ahead := w.spareBytes(); ahead > event.BlockSize {
		return fmt.Errorf("got %d preallocated bytes on a nearly full disk, want none", ahead)
	}
	return nil
}

// restartWithoutSpace kills the store, and returns an error unless it recovers on the disk as it is.
func (w *world) restartWithoutSpace() error {
	w.crash(false)
	w.start()
	w.runFor(10 * event.Second)
	if state := w.store.State(); state != Ready {
		return fmt.Errorf("got the state %v after a restart on a full disk, want %v", state, Ready)
	}
	w.verify()
	return nil
}

func checkRecoveryFits(t testing.TB) error {
	w := newSpaceWorld(t)
	return errors.Join(w.fillWhileMeasuring(1<<20, 6000, func(int64) error { return nil }), w.restartWithoutSpace())
}

// checkRecoveryFitsPaddedFrames fills the disk between two measurements, mostly with the padding of frames.
func checkRecoveryFitsPaddedFrames(t testing.TB) error {
	const free, size = 1300 << 10, 3800
	w := newSpaceWorld(t)
	w.disk.limit = w.disk.used() + free
	w.store.SetFreeSpace(free)
	for deadline := w.now + 100*event.Second; !w.store.Full() && w.now < deadline; w.runFor(10 * event.Millisecond) {
		if w.store.AppendCapacity() >= size {
			w.appendAndFlush(size)
		}
	}
	return w.restartWithoutSpace()
}

func checkEssentialAppendsAreBounded(t testing.TB) error {
	w := newSpaceWorld(t)
	for w.disk.limit = w.disk.used(); !w.store.disk.reserve.released; w.runFor(w.cfg.CheckpointAge) {
		w.appendAndFlush(3000)
	}
	admitted := 0
	for range 4 {
		for range 30 {
			w.runFor(event.Second)
			if w.store.EssentialAdmission(3000) == Admitted {
				w.appendAndFlush(3000)
				admitted += 3000
			}
		}
		if err := w.restartWithoutSpace(); err != nil {
			return err
		}
	}
	if int64(admitted) < w.cfg.DiskReserve/2 {
		return fmt.Errorf("got %d bytes of essential appends, want half of the reserve", admitted)
	}
	return nil
}

func checkReserveIsShared(t testing.TB) error {
	w := newSpaceWorld(t)
	before := w.disk.used()
	for _, step := range []struct {
		shortage event.Shortage
		freed    int64
	}{
		{event.ShortagePartial, 0}, {event.ShortageTotal, 96 << 10},
		{event.ShortagePartial, 0}, {event.ShortageNone, 0},
	} {
		wasFull := w.store.Full()
		w.store.SetNeighborShortage(step.shortage)
		if due := w.store.NextDeadline(); w.store.Full() != wasFull && due > w.now {
			return fmt.Errorf("at shortage %d: the store is due at %s, want it to react at once, at %s",
				step.shortage, due, w.now)
		}
		w.runFor(2 * event.Second)
		full := step.shortage != event.ShortageNone
		if freed := before - w.disk.used(); freed != step.freed || w.store.Full() != full {
			return fmt.Errorf("at shortage %d: got %d bytes freed and full %t, want %d and %t",
				step.shortage, freed, w.store.Full(), step.freed, full)
		}
	}
	return nil
}

// checkNewJournalAsksForSpace opens a new store on a disk that has room only for its control files and one chunk.
func checkNewJournalAsksForSpace(t testing.TB) error {
	w := newWorld(t, 1)
	w.cfg.DiskReserve = 128 << 10
	w.cfg.Reserve, w.disk.limit = 16<<10, 2*w.cfg.ChunkSize
	w.start()
	w.runFor(2 * event.Second)
	if state, got := w.store.State(), w.store.Shortage(); state != Opening || got != event.ShortageTotal {
		return fmt.Errorf("without a journal: got state %v and shortage %d, want an opening store with shortage %d",
			state, got, event.ShortageTotal)
	}

	w.disk.limit = 0
	w.runFor(2 * event.Second)
	if state, got := w.store.State(), w.store.Shortage(); state != Ready || got != event.ShortageNone {
		return fmt.Errorf("with free space: got state %v and shortage %d, want a ready store without one", state, got)
	}
	return nil
}

// newSmallJournalWorld returns a store with one partition, whose journal cannot grow because another store has found
// the disk full.
func newSmallJournalWorld(t testing.TB, chunkSize int64, checkpointAge event.Time) *world {
	w := newWorld(t, 1)
	w.cfg.ChunkSize, w.cfg.Reserve, w.cfg.DiskReserve, w.cfg.CheckpointAge = chunkSize, 16<<10, 1<<20, checkpointAge
	w.start()
	w.store.SetNeighborShortage(event.ShortagePartial)
	w.runUntil(Ready)
	w.do(op{kind: "create", tp: testTP(0)})
	return w
}

// checkEssentialAppendsAwaitTheJournal appends faster than checkpoints free the journal.
func checkEssentialAppendsAwaitTheJournal(t testing.TB) error {
	w, tp, waits := newSmallJournalWorld(t, 64<<10, 3600*event.Second), testTP(0), 0
	w.runFor(2 * event.Second)
	for n, steps := 0, 0; n < 40; steps++ {
		switch admission := w.store.EssentialAdmission(3000); {
		case admission == Admitted:
			w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 3000)})
			w.turn()
			n++
		case admission == AwaitJournal && steps < 10_000:
			w.step()
			waits++
		default:
			return fmt.Errorf("append %d: got admission %d after %d steps, want it admitted", n, admission, steps)
		}
	}
	if waits == 0 {
		w.fatal("the journal never filled up")
	}
	return nil
}

// checkSmallJournalIsFreed appends small batches, none of which may wait for the age of a checkpoint.
func checkSmallJournalIsFreed(t testing.TB) error {
	w := newSmallJournalWorld(t, 64<<10, 3600*event.Second)
	for n := range 40 {
		w.runFor(event.Second)
		if got := w.store.AppendCapacity(); got < 3000 {
			return fmt.Errorf("append %d: got a capacity of %d, want 3000", n, got)
		}
		w.appendAndFlush(3000)
	}
	if chunks := w.store.journal.Chunks(); chunks != 2 {
		w.fatal("got %d journal chunks, want 2", chunks)
	}
	return nil
}

// A checkpoint that begins before the last frame is durable keeps the active chunk, and covers every entry.
func TestCheckpoint_IsRepeatedUntilALargeBatchFits(t *testing.T) {
	const size = 12_000
	w, tp := newSmallJournalWorld(t, 32<<10, 50*event.Millisecond), testTP(0)
	for n := range 4 {
		w.runFor(event.Second)
		if got := w.store.AppendCapacity(); got < size {
			t.Fatalf("append %d: got a capacity of %d, want %d", n, got, size)
		}
		w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], size)})
		w.store.ckpt.begin(&w.out)
		w.turn()
	}
	w.runFor(event.Second)
	idle := w.store.ckpt.generation
	w.runFor(event.Second)
	if w.store.ckpt.generation != idle {
		t.Error("the idle store keeps writing checkpoints")
	}
	w.crash(true)
	w.recoverWithCrashes()
	w.verify()
}

func TestStore_DividesScarceSpace(t *testing.T) {
	for name, check := range map[string]func(testing.TB) error{
		"preallocation is bounded":      checkPreallocationIsBounded,
		"preallocation is released":     checkPreallocationIsReleased,
		"recovery fits":                 checkRecoveryFits,
		"recovery fits padded frames":   checkRecoveryFitsPaddedFrames,
		"essential appends are bounded": checkEssentialAppendsAreBounded,
		"the reserve is shared":         checkReserveIsShared,
		"a new journal asks for space":  checkNewJournalAsksForSpace,
		"a small journal is freed":      checkSmallJournalIsFreed,
		"essential appends wait":        checkEssentialAppendsAwaitTheJournal,
	} {
		t.Run(name, func(t *testing.T) {
			if err := check(t); err != nil {
				t.Error(err)
			}
		})
	}
}
