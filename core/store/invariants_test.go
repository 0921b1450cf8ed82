package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
)

func TestInvariants_AreChecked(t *testing.T) {
	w := newIndexedWorld(t, 1, 100)
	sw, p := &w.store.segments, w.store.Get(testTP(0))
	violation.Expect(t, "S-2", func() { sw.beginOp(p, &segmentFile{busy: true}) })
	for _, f := range []*segmentFile{{dirSynced: true}, {patching: true}, {indexed: true, staleIndex: true}} {
		violation.Expect(t, "S-24", func() { sw.advanceFile(p, f, &w.out) })
	}
	violation.Expect(t, "S-26", func() { sw.writeSegment(p, &segmentFile{staleIndex: true}, 0, 9, &w.out) })
	violation.Expect(t, "S-27", func() { sw.truncateSegment(p, &segmentFile{guardSeq: 1 << 40}, &w.out) })
	sameName := &segmentFile{base: p.active().base, exists: true}
	violation.Expect(t, "S-27", func() { sw.removeObsolete(p, sameName, &w.out) })
	p.active().sealed = true
	violation.Expect(t, "S-25", w.store.parts.checkInvariants)
}

func TestInvariants_RecoveryMayNotChangeItsInput(t *testing.T) {
	w := newDirectWorld(t, 1, func(*Config) {})
	w.checkpoint()
	checkpointed := floorBlock(w.store.Get(testTP(0)).active().Size())
	w.appendAndFlush(20_000)
	w.drainAndKill()
	w.start()
	r, data := w.store.recovery, make([]byte, event.BlockSize)
	check := func(emit func(out *event.Buf)) {
		var out event.Buf
		emit(&out)
		violation.Expect(t, "S-31", func() { r.checkEffects(&out) })
	}
	check(func(out *event.Buf) { out.WriteFile(1, hardFile, 0, data, true) })
	for r.phase != recoveryExecuting {
		w.step()
	}
	check(func(out *event.Buf) { out.WriteFile(1, segmentOf(0), checkpointed-event.BlockSize, data, false) })
	check(func(out *event.Buf) { out.WriteFile(1, segmentOf(0), checkpointed+event.BlockSize, data, false) })
	check(func(out *event.Buf) { out.TruncateFile(1, segmentOf(0), 1<<20) })
	check(func(out *event.Buf) { out.RemoveFile(1, segmentOf(0)) })
	check(func(out *event.Buf) { out.WriteFile(1, chunkFile(event.Shard0, 0), 0, data, true) })
	check(func(out *event.Buf) { out.TruncateFile(1, r.checkpointFile(r.validated.copy), 0) })
	check(func(out *event.Buf) { out.WriteFile(1, hardFile, 0, make([]byte, slotsSize), true) })
}
