package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A segment that is truncated to the very end of a new range has no later block whose write would extend its file.
func TestRetain_TruncationToEndOfRangeSurvivesCrash(t *testing.T) {
	const size = 2 * event.BlockSize
	w := retainingWorld(t, 1)
	w.cfg.SegmentBytes = 1 << 30
	w.recoverWithCrashes()
	tp := testTP(0)
	w.do(op{kind: "create", tp: tp})
	p := w.store.Get(tp)
	for n := 0; len(p.active().Ranges()) == 0; n++ {
		if n > 10_000 {
			t.Fatal("no chunk was retained")
		}
		if p.Settled() && w.store.AppendCapacity() > size {
			l := &modelLog{base: p.Log().End(), epochs: p.Log().Epochs()}
			w.do(op{kind: "append", tp: tp, batch: w.batch(l, size-record.HeaderSize)})
			w.turn()
		} else {
			w.step()
		}
	}
	f := p.active()
	end := f.Ranges().End()
	if f.Length() >= end {
		t.Fatalf("the file already has %d bytes, and the range ends at %d", f.Length(), end)
	}
	w.do(op{kind: "truncate", tp: tp, to: p.tail.at(f.base, end).base, epoch: p.Log().LastEpoch()})
	w.turn()
	w.checkpoint()
	w.durableOps = len(w.ops)
	w.crash(false)
	w.reopen()
	w.verify()
}

// An idle store has no other reason to take the checkpoints that record the age of a removal.
func TestConsolidate_AgeOfIdleStoreSurvivesCrashes(t *testing.T) {
	w := newSharedWorld(t)
	w.reopen()
	w.do(op{kind: "delete", tp: testTP(1)})
	w.stop()
	for range 4 {
		w.reopen()
		w.runFor(w.cfg.Retain.MaxAge / 2)
		w.crash(true)
	}
	w.reopen() // A power loss may undo the removal of files, which the store then repeats at once.
	w.runFor(event.Second)
	if n := w.countFiles(event.FileChunkIndex); n > 0 {
		t.Errorf("%d sets are left after running for twice their maximum age", n)
	}
}
