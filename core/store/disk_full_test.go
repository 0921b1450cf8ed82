package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
)

// runFor runs I/O and timers for the given duration.
func (w *world) runFor(duration event.Time) {
	for end := w.now + duration; w.now < end; {
		if len(w.disk.inFlight) == 0 && w.store.NextDeadline() > end {
			w.now = end
		}
		w.step()
	}
}

// fill limits the free space to capacity bytes, and runs random operations until the store is Full.
func (w *world) fill(capacity int64) {
	w.disk.limit = 0
	for w.runFor(event.Second); w.store.Full() || w.cfg.DiskReserve > 0 && !w.store.disk.reserve.exists; {
		w.step()
	}
	w.disk.limit = w.disk.used() + capacity
	for n := 0; !w.store.Full(); n++ {
		w.randomOp()
		w.turn()
		if len(w.store.writer.inFlight) > 0 {
			w.step()
		}
		w.step()
		if n > 100_000 {
			w.fatal("the disk never filled, with %d bytes free initially", capacity)
		}
	}
}

// free trims every partition completely or deletes it.
func (w *world) free() {
	for _, p := range slices.Clone(w.store.Partitions()) {
		if w.rng.Intn(3) == 0 {
			w.do(op{kind: "delete", tp: p.TP()})
			w.reads = ignoreReads(w.reads, p.TP())
		} else if to := p.Log().Flushed(); to > p.StagedStart() && w.store.CanTrim() {
			w.do(op{kind: "trim", tp: p.TP(), to: to})
		}
	}
	w.turn()
}

// Trims and deletions alone must get the store out of a full disk, and no durable data may be lost, even with crashes
// in between.
func TestStore_FullAndFreedAgain(t *testing.T) {
	seeds := testsize.Pick[int64](12, 100, 100)
	probes := map[string]int{}
	for seed := range seeds {
		w := newWorld(t, seed)
		w.noTruncation, w.large = true, seed%2 == 0
		if seed%3 > 0 {
			w.cfg.DiskReserve = 128 << 10
		}
		if seed%3 == 1 {
			w.cfg.DirectBytes, w.cfg.DirectWrites = 4096, 4
		}
		w.recoverWithCrashes()
		for range 2 {
			w.fill(int64(w.rng.Intn(48 << 10)))
			if seed%4 == 1 {
				w.runFor(3 * event.Second) // The store tries to take its reserve back.
			}
			if w.rng.Intn(3) == 0 {
				w.crash(w.rng.Intn(2) == 0)
				w.disk.limit += 256 << 10 // recovery may need space
				w.recoverWithCrashes()
				w.verify()
			}
			for n := 0; len(w.store.disk.retries.waiting) > 0 || w.store.disk.retries.inFlight != 0 ||
				len(w.store.writer.inFlight) > 0; n++ {
				if n%100 == 0 {
					w.free()
				}
				w.step()
				if n > 100_000 {
					w.fatal("still stalled after freeing space: %d of %d bytes used, %d retries queued",
						w.disk.used(), w.disk.limit, len(w.store.disk.retries.waiting))
				}
			}
		}
		w.runFor(3 * event.Second) // let the store retry the reserve file
		w.disk.limit = 0
		w.stop()
		w.recoverWithCrashes()
		w.verify()
		for name, n := range w.disk.probes {
			probes[name] += n
		}
	}
	for _, name := range []string{"store/no-space", "store/no-space-ignored", "store/reserve-given-up",
		"store/reserve-missed", "store/direct"} {
		if probes[name] == 0 {
			t.Errorf("%s was never reached", name)
		}
	}
}

// trimOnFullDisk fills the disk with large batches, so that their segment has no preallocated space left, and then
// trims the log. It returns an error if that takes space from the released reserve.
func trimOnFullDisk(t testing.TB) error {
	w := newWorld(t, 1)
	w.cfg.DirectBytes, w.cfg.DirectWrites = event.BlockSize, 4
	w.cfg.SegmentBytes, w.cfg.DiskReserve = 1<<20, 512<<10
	w.start()
	w.runUntil(Ready)
	w.do(op{kind: "create", tp: testTP(0)})
	for range 4 {
		w.appendAndFlush(9000)
		w.runFor(10 * event.Millisecond)
	}
	for w.disk.limit = w.disk.used(); !w.store.Full(); w.runFor(10 * event.Millisecond) {
		w.appendAndFlush(9000)
	}
	before := w.disk.probes["store/segment-reserved"]
	w.runFor(2 * maxRetryBackoff)
	w.do(op{kind: "trim", tp: testTP(0), to: 1})
	w.turn()
	w.runFor(10 * event.Millisecond)
	if !w.store.Full() {
		w.fatal("the store is no longer full")
	}
	if n := w.disk.probes["store/segment-reserved"] - before; n > 0 {
		return fmt.Errorf("got %d preallocations on a full disk, want none", n)
	}
	if excess := w.spareBytes(); excess > event.BlockSize {
		return fmt.Errorf("got %d preallocated bytes on a full disk, want none", excess)
	}
	return nil
}

func TestStore_PreallocatesNothingOnAFullDisk(t *testing.T) {
	if err := trimOnFullDisk(t); err != nil {
		t.Error(err)
	}
}

// Retries on a disk that stays full back off to one per second.
func TestStore_BacksOffOnFullDisk(t *testing.T) {
	w := newWorld(t, 1)
	w.noTruncation, w.large = true, true
	w.recoverWithCrashes()
	w.fill(0)
	w.runFor(10 * event.Second)
	before := w.disk.noSpaceErrors
	w.runFor(100 * event.Second)
	if requested := w.disk.noSpaceErrors - before; requested < 90 || requested > 220 {
		t.Errorf("got %d retries in 100 s, want one per second from the store and at most as many from the journal",
			requested)
	}
}

// A stop does not wait indefinitely for disk space.
func TestStore_StopsOnAFullDisk(t *testing.T) {
	w := newWorld(t, 2)
	w.noTruncation, w.large = true, true
	w.recoverWithCrashes()
	w.fill(0)
	w.store.Stop(w.now, &w.out)
	w.disk.submit(&w.out)
	if w.runUntil(Failed, Stopped) == Failed {
		w.disk.limit = 0
		w.crash(false)
		w.recoverWithCrashes()
		w.verify()
	}
}

// After inheriting InheritCapacity bytes of state, the batch must still fit in the same step.
func TestInheritCapacity_LeavesSpaceForBatch(t *testing.T) {
	w := newFilledWorld(t, 12, 3000)
	tp := testTP(0)
	for w.store.AppendCapacityAfterReset() >= 4000 { // nearly fill the frame
		w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 1000)})
	}
	b := w.batch(w.model()[tp], 1000)
	known := make([]byte, max(0, w.store.InheritCapacity(len(b))))
	w.store.Delete(tp, &w.out)
	p := w.store.Inherit(tp, b.BaseOffset(), known, &w.out)
	b.Stamp(p.Log().End(), 0)
	if w.store.AppendCapacity() < int64(len(b)) {
		t.Errorf("after inheriting %d bytes: got capacity %d, want at least %d",
			len(known), w.store.AppendCapacity(), len(b))
	}
}

// The space that one retry finds may be all there is, while others still wait.
func TestRetryQueue_PausesAfterAFailureThatFollowsASuccess(t *testing.T) {
	r := retryQueue{backoff: maxRetryBackoff}
	for _, status := range []event.Status{event.StatusOK, event.StatusNoSpace} {
		r.inFlight = 1
		r.noteResult(&event.Event{IO: 1, Now: event.Second, Status: status})
	}
	if got := r.retryAt - event.Second; got != minRetryBackoff {
		t.Errorf("got a pause of %v before the next retry, want %v", got, minRetryBackoff)
	}
}
