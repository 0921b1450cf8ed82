package store

import (
	"errors"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// keptSegments is the length of the log under retention in these tests.
const keptSegments = 9

// newReusingWorld returns a store with one partition, which has reused the files of several segments.
func newReusingWorld(t testing.TB, seed int64) *world {
	return newReusingWorldWith(t, seed, 100*event.Second)
}

func newReusingWorldWith(t testing.TB, seed int64, eraseAfter event.Time) *world {
	w := newWorld(t, seed)
	w.cfg.DirectBytes, w.cfg.DirectWrites, w.cfg.SegmentBytes = event.BlockSize, 4, 64<<10
	w.cfg.Reuse, w.cfg.EraseAfter = ReuseConfig{SparePercent: 25, DirectPercent: 50}, eraseAfter
	w.start()
	w.runUntil(Ready)
	w.do(op{kind: "create", tp: testTP(0)})
	for n := 0; w.disk.probes["store/segment-reused"] < 3; n++ {
		w.appendUnderRetention()
		if n > 1000 {
			w.fatal("no segment was reused")
		}
	}
	return w
}

// appendUnderRetention appends a large batch, and trims the segments beyond keptSegments.
func (w *world) appendUnderRetention() {
	w.runFor(10 * event.Millisecond) // Batches go through the journal until a new segment has its file.
	w.appendAndFlush(9000 + w.rng.Intn(3000))
	p := w.store.Get(testTP(0))
	if segments := p.Log().Segments(); len(segments) > keptSegments && !p.HasPendingTrim() && w.store.CanTrim() {
		w.do(op{kind: "trim", tp: p.TP(), to: segments[len(segments)-keptSegments].Base})
		w.turn()
	}
}

// spareBytes returns the size of the segment files beyond the log's blocks.
func (w *world) spareBytes() (n int64) {
	for file, content := range w.disk.volatile {
		if file.Kind == event.FileSegment {
			n += floorBlock(int64(len(content)))
		}
	}
	for _, g := range w.store.Get(testTP(0)).Log().Segments() {
		n -= floorBlock(g.Size)
	}
	return n
}

func TestReuse_SteadyLogCreatesNoFiles(t *testing.T) {
	w := newReusingWorld(t, 1)
	reused, rolled := w.disk.probes["store/segment-reused"], map[int64]bool{}
	for range 200 {
		w.appendUnderRetention()
		rolled[w.store.Get(testTP(0)).Log().Active().Base] = true
	}
	if got := w.disk.probes["store/segment-reused"] - reused; got < len(rolled)-2 {
		t.Errorf("%d of %d segments got an existing file", got, len(rolled))
	}
	w.stop()
	w.recoverWithCrashes()
	w.verify()
}

// The file of a segment must have holes where the journal retains its batches, and a spare has old records there.
func TestReuse_SegmentWithRetainedRangesGetsNoSpare(t *testing.T) {
	w := newReusingWorld(t, 1)
	p, f := w.store.Get(testTP(0)), &segmentFile{}
	f.wantsDirect = true
	for n := 0; w.store.segments.spareFor(p, f) == nil; n++ {
		w.appendUnderRetention()
		if n > 100 {
			w.fatal("a segment without retained ranges gets no spare")
		}
	}
	f.RestoreRange(retained.Range{To: block, Bytes: block, Set: &retained.Set{}})
	if w.store.segments.spareFor(p, f) != nil {
		t.Error("a segment with a retained range gets a spare")
	}
}

func TestReuse_SurvivesCrashes(t *testing.T) {
	for seed := range int64(30) {
		w := newReusingWorld(t, seed)
		for range w.rng.Intn(8) {
			w.appendUnderRetention()
		}
		for range w.rng.Intn(12) {
			w.step()
		}
		w.crash(seed%3 > 0)
		w.recoverWithCrashes()
		w.verify()
	}
}

// eraseReused returns an error if a removed record is in a file after Config.EraseAfter.
func eraseReused(t testing.TB) error {
	w := newReusingWorld(t, 1)
	w.runFor(3 * w.cfg.EraseAfter)
	return w.checkAllErased()
}

// checkAllErased returns an error if a file holds a record that is in no segment of its log.
func (w *world) checkAllErased() error {
	reason := ""
	for _, o := range w.ops {
		if len(o.batch) >= record.HeaderSize+16 && w.isRemoved(o) {
			reason += w.findRemoved(o)
		}
	}
	if reason != "" {
		return errors.New(reason)
	}
	return nil
}

func TestReuse_DeadlineRunsFromTheFirstTrim(t *testing.T) {
	for _, restart := range []bool{false, true} {
		w := newReusingWorldWith(t, 1, 4*maxEraseDelay)
		first := w.store.Get(testTP(0)).Log().Segments()[0]
		w.do(op{kind: "trim", tp: testTP(0), to: first.End - 1})
		w.turn()
		w.runFor(w.cfg.EraseAfter - 10*event.Second)
		if restart {
			w.stop()
			w.recoverWithCrashes()
			for w.store.Get(testTP(0)).directPercent() < 60 {
				w.runFor(10 * event.Millisecond)
				w.appendAndFlush(10_000)
			}
		}
		w.do(op{kind: "trim", tp: testTP(0), to: first.End})
		w.turn()
		w.runFor(2*maxEraseDelay + 60*event.Second)
		if err := w.checkAllErased(); err != nil {
			t.Errorf("restart %t: %v", restart, err)
		}
	}
}

func TestReuse_StaleBytesAreErasedAfterACrashAndARepair(t *testing.T) {
	w := newReusingWorld(t, 1)
	for f := w.store.Get(testTP(0)).active(); f.staleUntil == 0 || f.Size() == 0 || f.Size() > w.cfg.SegmentBytes/2; {
		w.appendUnderRetention()
		f = w.store.Get(testTP(0)).active()
	}
	w.runFor(event.Second)
	w.crash(false)
	w.recoverWithCrashes()
	p := w.store.Get(testTP(0))
	p.markDamaged(Damage{From: p.log.End() - 1, To: p.log.End(), Kept: true})
	w.runFor(3 * w.cfg.EraseAfter)
	if w.checkAllErased() == nil {
		t.Fatal("the damaged partition has no stale bytes")
	}
	p.damage = nil
	w.runFor(3 * w.cfg.EraseAfter)
	if err := w.checkAllErased(); err != nil {
		t.Error(err)
	}
}

func TestReuse_RemovedRecordsAreErased(t *testing.T) {
	if err := eraseReused(t); err != nil {
		t.Error(err)
	}
}

// A segment becomes a spare only when its trim is proven, which may be after the round that the trim has scheduled.
func TestReuse_SpareOfALateProofIsErased(t *testing.T) {
	w := newWorld(t, 1)
	w.cfg.Reuse, w.cfg.EraseAfter = ReuseConfig{SparePercent: 1000}, 10*event.Millisecond
	w.cfg.SealAfter = event.Second
	w.recoverWithCrashes()
	w.do(op{kind: "create", tp: testTP(0)})
	for range 8 {
		w.appendAndFlush(9000)
	}
	w.runFor(10 * event.Second)
	w.do(op{kind: "trim", tp: testTP(0), to: w.store.Get(testTP(0)).Log().Segments()[1].Base})
	w.turn()
	w.runFor(10 * event.Second)
	if err := w.checkAllErased(); err != nil {
		t.Error(err)
	}
}

// fillWithSpares returns an error if space stays in spares while the disk is full.
func fillWithSpares(t testing.TB) error {
	w := newReusingWorld(t, 1)
	w.appendUnderRetention()
	w.runFor(event.Second)
	for len(w.store.Get(testTP(0)).obsolete) == 0 { // The end of the active segment is freed in any case.
		w.appendUnderRetention()
		w.runFor(10 * event.Millisecond)
	}
	before := w.spareBytes()
	if before < w.cfg.SegmentBytes/2 {
		w.fatal("only %d bytes are kept for reuse", before)
	}
	w.disk.limit = w.disk.used()
	w.do(op{kind: "create", tp: testTP(1)})
	w.do(op{kind: "append", tp: testTP(1), batch: w.batch(w.model()[testTP(1)], 3000)})
	w.turn()
	w.runFor(5 * event.Second)
	if w.store.Full() || w.store.SpareBytes() > 0 {
		return fmt.Errorf("the disk is full, and %d bytes are kept for reuse", w.spareBytes())
	}
	return nil
}

func TestReuse_FullDiskFreesSpares(t *testing.T) {
	if err := fillWithSpares(t); err != nil {
		t.Error(err)
	}
}

func TestReuse_LowSpaceFreesSpares(t *testing.T) {
	w := newReusingWorld(t, 1)
	w.appendUnderRetention()
	w.runFor(event.Second)
	if w.store.SpareBytes() == 0 {
		t.Fatalf("the store reports no spare bytes, want about %d", w.spareBytes())
	}
	w.store.SetLowSpace(true, &event.Buf{})
	w.appendUnderRetention()
	w.runFor(event.Second)
	if got := w.store.SpareBytes(); got != 0 {
		t.Errorf("%d bytes are kept for reuse, want none", got)
	}
}

func TestReuse_LargeTrimFreesItsSpace(t *testing.T) {
	w := newReusingWorld(t, 1)
	p := w.store.Get(testTP(0))
	w.do(op{kind: "trim", tp: p.TP(), to: p.Log().Active().Base})
	w.turn()
	w.runFor(event.Second)
	if n := w.countFiles(event.FileSegment); n != 1 {
		t.Errorf("a log of one segment has %d segment files", n)
	}
}
