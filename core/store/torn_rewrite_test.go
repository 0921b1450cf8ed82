package store

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// holdSegmentWrite runs the store until it writes to a segment. It removes that write from the disk's queue, so that
// it never completes.
func (w *world) holdSegmentWrite() event.Effect {
	isWrite := func(x inFlightOp) bool {
		return x.effect.Op == event.OpWriteFile && x.effect.File.Kind == event.FileSegment
	}
	for range 1000 {
		if i := slices.IndexFunc(w.disk.inFlight, isWrite); i >= 0 {
			write := w.disk.inFlight[i].effect
			w.disk.inFlight = slices.Delete(w.disk.inFlight, i, i+1)
			return write
		}
		w.step()
	}
	w.fatal("bad setup: the store writes to no segment")
	return event.Effect{}
}

// tearAndVerify cuts the power during write, which destroys its first sector, and checks what recovery then finds.
func (w *world) tearAndVerify(write event.Effect) {
	w.crash(true)
	w.modifyFile(write.File, func(p []byte) []byte {
		copy(p[write.Offset:], w.disk.garbage())
		return p
	})
	if state := w.reopen(); state != Ready {
		w.fatal("the store is %v, want it ready: %s", state, w.store.Refusal().Text)
	}
	w.verify()
}

// tearBelowUnreadableCheckpoint makes recovery replay from the older checkpoint, and tears a block that it rewrites.
// The newer checkpoint, which covers that block, is readable again afterwards.
func tearBelowUnreadableCheckpoint(t testing.TB) {
	w := newIndexedWorld(t, 3, 900)
	w.checkpoint()
	w.crash(true)
	newest := checkpointFile(int64(1 - w.store.ckpt.nextCopy))
	w.disk.unreadable = map[blockAddr]bool{
		{newest, 0}: true, {newest, halfSize(int64(len(w.disk.volatile[newest])))}: true,
	}
	w.start()
	write := w.holdSegmentWrite()
	w.disk.unreadable = nil
	w.tearAndVerify(write)
}

func TestOpen_SurvivesTheReturnOfAnUnreadableCheckpoint(t *testing.T) {
	tearBelowUnreadableCheckpoint(t)
}

// tearTruncatedWrite truncates a log while its last block is rewritten, lets a checkpoint get as far as it can, and
// tears that write.
func tearTruncatedWrite(t testing.TB) {
	w, tp := newIndexedWorld(t, 1, 900), testTP(0)
	w.checkpoint()
	kept := w.model()[tp].end()
	w.appendAndFlush(900)
	w.store.ckpt.begin(&w.out)
	w.turn()
	write := w.holdSegmentWrite()
	w.do(op{kind: "truncate", tp: tp, to: kept, epoch: w.store.Get(tp).Log().LastEpoch()})
	w.turn()
	for range 200 {
		w.step()
	}
	w.tearAndVerify(write)
}

func TestCheckpoint_WaitsForATruncatedWrite(t *testing.T) { tearTruncatedWrite(t) }
