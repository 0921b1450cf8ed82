package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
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
