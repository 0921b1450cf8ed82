package log

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestCompaction_CopyFromSeveralLeaders(t *testing.T) {
	state := func(purged, clean int64) event.Compaction {
		return event.Compaction{Purged: purged, Clean: clean, Rewritten: clean}
	}
	l := New(Settings{IndexInterval: 1}, 0)
	for i, step := range []struct {
		source event.Compaction
		misses bool
	}{
		{state(50, 80), false}, // an empty log can follow any leader
		{state(80, 90), false}, // what it copied was already clean up to 80
		{state(81, 90), true},
		{state(0, 0), false}, // a leader that has not compacted sends values that tombstones delete later
		{state(31, 80), true},
		{state(30, 80), false}, // the log has received every removed tombstone
	} {
		if got := l.MissesTombstones(step.source); got != step.misses {
			t.Fatalf("step %d: MissesTombstones is %t in state %+v", i, got, l.Compaction())
		}
		if !step.misses {
			l.Inherit(step.source)
			l.Append(record.Filler(l.End(), l.End()+10, 0))
		}
		var err error
		l, _, err = Decode(l.settings, l.AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestCompaction_SegmentThatStartsWithFillerRollsByAge(t *testing.T) {
	l := New(Settings{SegmentBytes: 1 << 20, SegmentMs: 10}, 0)
	l.Inherit(event.Compaction{Rewritten: 6})
	l.Append(record.Filler(0, 5, 0))
	l.Append(record.Control(0, 5, 0, 100, nil))
	if l.NeedsRoll(1, 110) || !l.NeedsRoll(1, 111) {
		t.Errorf("the segment ages from %d, want 100", l.Active().First)
	}
}
