package shard

import (
	"fmt"
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

const rollInterval = 10_000 // milliseconds

// segmentsAfter writes 100 batches 650 ms apart, and returns the number of segments. timestamps gives those of the
// records in batch i, which is written at the time wall. The limits allow a roll for each rollInterval.
func segmentsAfter(t *testing.T, compacted bool, timestamps func(i, wall int64) []int64) int {
	r := newHarness(t)
	r.cfg.EarlyRolls = 8
	r.limits.SegmentMs = rollInterval
	if compacted {
		r.cleaner = CleanerConfig{Backoff: 100 * event.Millisecond, MapBytes: 1 << 20}
		r.limits.Compacted, r.limits.RetentionMs = true, math.MaxInt64/2
		r.limits.Compaction = event.CompactionPolicy{MaxLagMs: rollInterval, DeleteRetentionMs: math.MaxInt64}
	}
	r.boot()
	r.assign(true, 1)
	for i := range int64(100) {
		for j, timestamp := range timestamps(i, 1_000_000+int64(r.now/event.Millisecond)) {
			w := record.NewBuilder()
			w.Add(timestamp, fmt.Append(nil, i, j), []byte("value"))
			r.produce(1, 1, -1, w.Build(), 1)
			r.drainIO()
		}
		for range 13 {
			r.wait(50 * event.Millisecond)
			r.drainIO()
		}
	}
	l := r.s.partitions[partitionOf(1)].Log()
	if l.End() < 100 {
		t.Fatalf("only %d records were appended", l.End())
	}
	return len(l.Segments())
}

// L-8. In 65 s the clock accounts for 7 segments.
func checkTimestampRolls(t *testing.T) error {
	for _, c := range []struct {
		name        string
		compacted   bool
		timestamps  func(i, wall int64) []int64
		least, most int
	}{
		{"correct", false, func(_, wall int64) []int64 { return []int64{wall} }, 7, 7},
		{"nanoseconds", false, func(_, wall int64) []int64 { return []int64{wall * 1e6} }, 9, 15},
		{"far past", false, func(i, _ int64) []int64 { return []int64{i * (rollInterval + 1)} }, 9, 15},
		{"alternating", false, func(i, wall int64) []int64 { return []int64{0, wall + i<<40} }, 9, 15},
		{"alternating and compacted", true, func(_, wall int64) []int64 { return []int64{0, wall} }, 1, 15},
	} {
		if got := segmentsAfter(t, c.compacted, c.timestamps); got < c.least || got > c.most {
			return fmt.Errorf("%s: %d segments, want %d to %d", c.name, got, c.least, c.most)
		}
	}
	return nil
}

func TestRoll_TimestampsMakeABoundedNumberOfSegments(t *testing.T) {
	if err := checkTimestampRolls(t); err != nil {
		t.Error(err)
	}
}
