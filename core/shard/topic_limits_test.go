package shard

import (
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Both timestamp bounds are checked without overflow, and skipped for LogAppendTime or a missing timestamp.
func TestTopicLimits_Timestamps(t *testing.T) {
	const now = 1_700_000_000_000
	r := newHarness(t)
	r.boot()
	r.s.wall = now
	for name, c := range map[string]struct {
		earliest, latest, before, after int64
		appendTime                      bool
		want                            event.Code
	}{
		"now":                 {now, now, 0, 0, false, event.CodeNone},
		"too early":           {now - 1, now, 0, 0, false, event.CodeInvalidTimestamp},
		"at the lower bound":  {now - 5, now, 5, 0, false, event.CodeNone},
		"too late":            {now, now + 1, 0, 0, false, event.CodeInvalidTimestamp},
		"at the upper bound":  {now, now + 5, 0, 5, false, event.CodeNone},
		"no bounds":           {math.MinInt64, math.MaxInt64, math.MaxInt64, math.MaxInt64, false, event.CodeNone},
		"at the epoch":        {0, 0, math.MaxInt64, math.MaxInt64, false, event.CodeNone},
		"maximum, unbounded":  {0, math.MaxInt64, math.MaxInt64, math.MaxInt64, false, event.CodeNone},
		"maximum, bounded":    {0, math.MaxInt64, math.MaxInt64, 1, false, event.CodeInvalidTimestamp},
		"minimum, bounded":    {math.MinInt64, math.MinInt64, 1, 0, false, event.CodeInvalidTimestamp},
		"no timestamp":        {-1, -1, 0, 0, false, event.CodeNone},
		"log append time":     {1, math.MaxInt64, 0, 0, true, event.CodeNone},
		"old, no lower bound": {1, 1, math.MaxInt64, 0, false, event.CodeNone},
	} {
		b := batch(1, 1, -1, 0)
		b.SetMaxTimestamp(c.latest)
		limits := &event.TopicLimits{
			MaxMessageBytes: 1 << 20, SegmentBytes: 1 << 20, TimestampBefore: c.before, TimestampAfter: c.after,
			LogAppendTime: c.appendTime,
		}
		code, reason := r.s.checkTopicLimits(limits, &event.ShardProduceItem{Batch: b, Earliest: c.earliest}, r.s.wall)
		if code != c.want || (reason == "") != (code == event.CodeNone) {
			t.Errorf("%s: code %d %q, want %d", name, code, reason, c.want)
		}
	}
}

// The broker's own delay must not make a batch too old.
func TestTopicLimits_TimestampsAreCheckedAsOfArrival(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	large := batch(1, 20_000, -1, 0)
	r.configure("timestamp.before", r.s.wall-large.BaseTimestamp(), 1)
	const many = 8
	for i := range many {
		r.produce(1, uint64(i), -1, large, 1)
	}
	if r.s.Stats().Blocked == 0 {
		t.Fatal("no request waits for the journal")
	}
	r.wait(10 * event.Millisecond)
	r.drainIO()
	if got := r.s.Stats().Batches; got != many {
		t.Errorf("got %d batches appended, want %d", got, many)
	}
}
