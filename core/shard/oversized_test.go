package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The segment becomes too old while a batch with LogAppendTime waits for it. No deadline reports that moment, so the
// roll must follow the wait.
func TestOversized_RollsByAppendTimeAfterItsWait(t *testing.T) {
	r := newHarness(t)
	size := 2 * r.cfg.MaxFrame
	r.cfg.LargestBatch = int64(2 * size)
	r.limits.LogAppendTime, r.limits.SegmentMs = true, 100
	r.limits.SegmentBytes, r.limits.MaxMessageBytes = int64(4*size), int32(2*size)
	r.boot()
	r.assign(true, 1)
	r.produce(1, 1, 1, batch(1, 10, -1, 0), 1)
	r.produce(1, 2, 1, batch(1, size, -1, 0), 1)
	log := r.s.partitions[partitionOf(1)].Log()

	r.wait(200 * event.Millisecond)
	if n := len(log.Segments()); n != 1 || log.End() != 1 {
		t.Errorf("got %d segments and %d records during the wait, want 1 of each", n, log.End())
	}
	r.drainAndSeal()
	if n := len(log.Segments()); n != 2 || log.End() != 2 {
		t.Errorf("got %d segments and %d records after the wait, want 2 of each", n, log.End())
	}
}
