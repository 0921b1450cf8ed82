package mirror

import (
	"math"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func batch(base int64, epoch int32, producer int64) record.Batch {
	w := record.NewBuilder()
	w.BaseOffset, w.LeaderEpoch, w.ProducerID, w.BaseSequence = base, epoch, producer, 5
	w.Add(1000, []byte("key"), []byte("value"))
	return w.Build()
}

func TestConvert_KeepsRecordsAndEpoch(t *testing.T) {
	for _, epoch := range []int32{-1, 0, 7, math.MaxInt32 - 1} {
		for producer, want := range map[int64]int64{-1: -1, 3: 1<<62 + hop + 3, 1<<62 + hop + 3: 1<<62 + 2*hop + 3} {
			original := batch(9, epoch, producer)
			got, code := Convert(slices.Clone(original))
			if code != event.CodeNone || len(got) != 1 {
				t.Fatalf("got %d batches and code %d", len(got), code)
			}
			b := record.Batch(got[0])
			b.Stamp(9, 0)
			if record.Verify(b) != nil || b.ProducerID() != want || b.BaseSequence() >= 0 || SourceEpoch(b) != epoch ||
				!slices.Equal(b.Records(), original.Records()) {
				t.Errorf("epoch %d and producer %d became %x", epoch, producer, b)
			}
		}
	}
}

func TestConvert_StopsAtUnusableBatch(t *testing.T) {
	good := batch(0, 0, -1)
	change := func(at int, value byte, seal bool) []byte {
		b := slices.Clone(good)
		b[at] = value
		if seal {
			b.Seal()
		}
		return b
	}
	for name, c := range map[string]struct {
		data []byte
		code event.Code
	}{
		"truncated":                   {good[:len(good)-1], event.CodeNone},
		"truncated header":            {good[:10], event.CodeNone},
		"checksum":                    {change(len(good)-2, 0, false), event.CodeCorruptMessage},
		"length":                      {change(11, 1, false), event.CodeCorruptMessage},
		"old format":                  {change(16, 1, false), event.CodeUnsupportedForMessageFmt},
		"transaction with no ID":      {change(22, 0x10, true), event.CodeCorruptMessage},
		"control batch but no marker": {change(22, 0x20, true), event.CodeCorruptMessage},
	} {
		if got, code := Convert(slices.Clone(c.data)); len(got) > 0 || code != c.code {
			t.Errorf("%s: got %d batches and code %d, want code %d", name, len(got), code, c.code)
		}
		if got, code := Convert(slices.Concat(good, c.data)); len(got) != 1 || code != event.CodeNone {
			t.Errorf("%s, after a good batch: got %d batches and code %d", name, len(got), code)
		}
	}
}

func TestFillers_CoverLargeGaps(t *testing.T) {
	next, end := int64(5), int64(3<<31+100)
	for _, b := range fillers(next, end, 4) {
		if b.BaseOffset() != next || !b.IsFiller() || record.Verify(b) != nil || SourceEpoch(b) != 4 {
			t.Fatalf("at offset %d: %x", next, b)
		}
		next = b.NextOffset()
	}
	if next != end {
		t.Errorf("the fillers end at %d, want %d", next, end)
	}
}

func TestCheckpoint_RoundTrips(t *testing.T) {
	c := Checkpoint{
		Topic: event.UUID{1}, Revision: 2, End: 3, Epoch: -1, SourceEnd: 5, Started: true, Settled: true, Open: true,
		SafeMs: 6, SyncedMs: 7, WrittenMs: 8, State: Stopped, Reason: "two\nlines",
		Cause: event.StopDeleted, Skipped: event.SkippedOffsets{From: 1, To: 2}, Floor: 4, Clean: 9,
	}
	const former = "1 01000000000000000000000000000000 2 -1 5 true false true false true true 1 2 6 7 8 stopped " +
		"floor=4 clean=9\ntwo\nlines"
	for _, text := range []string{c.Metadata(), former} {
		if got, ok := ParseCheckpoint(c.Topic, c.End, text); !ok || got != c {
			t.Errorf("%q: got %+v, want %+v", text, got, c)
		}
	}
	if _, ok := ParseCheckpoint(event.UUID{2}, c.End, c.Metadata()); ok {
		t.Error("a recreated topic has inherited a checkpoint")
	}
}

func TestCheckpoint_LagMs(t *testing.T) {
	for _, c := range []struct {
		state                          string
		sourceEnd, syncedMs, now, want int64
	}{
		{Copying, 10, 1000, 5000, 0},
		{Copying, 10, 100, 5000, 2900}, // the source has not responded
		{Copying, 11, 1000, 5000, 2000},
		{Copying, 11, 0, 5000, -1},
		{Copying, 10, 1000, 60_000, 59_000}, // the leader has stopped reporting
		{Paused, 11, 1000, 5000, 4000},
		{Failing, 10, 1000, 5000, 4000},
	} {
		x := Checkpoint{State: c.state, End: 10, SourceEnd: c.sourceEnd, SyncedMs: c.syncedMs, WrittenMs: 3000}
		if got := x.LagMs(c.now); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
