package compact

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// parse builds batches separated by "|". A lower-case letter is a value with that key, an upper-case letter its
// tombstone, and "?" a null key. "1" gives the batch a producer and "+" starts a leader epoch. Timestamps equal
// offsets.
func parse(text string) (batches []record.Batch) {
	w := record.NewBuilder()
	w.LeaderEpoch = 0
	for part := range strings.SplitSeq(text, "|") {
		w.ProducerID = -1
		for _, c := range []byte(part) {
			switch at := w.BaseOffset + int64(w.Count()); {
			case c == '1':
				w.ProducerID, w.BaseSequence = 1, 0
			case c == '+':
				w.LeaderEpoch++
			case c == '?':
				w.Add(at, nil, []byte{})
			case c < 'a':
				w.Add(at, []byte{c + 'a' - 'A'}, nil)
			default:
				w.Add(at, []byte{c}, []byte{})
			}
		}
		b := w.Build()
		batches, w.BaseOffset = append(batches, b), b.NextOffset()
	}
	return batches
}

// render is the inverse of parse, with "." for a removed record.
func render(t *testing.T, b record.Batch) string {
	text, latest := []byte(strings.Repeat(".", int(b.LastOffsetDelta())+1)), int64(-1)
	err := b.WalkStored(b.Records(), func(r *record.Record) error {
		text[r.Index], latest = r.Key[0], b.BaseOffset()+int64(r.Index)
		if r.Value == nil {
			text[r.Index] -= 'a' - 'A'
		}
		return nil
	})
	if err != nil || record.Verify(b) != nil || b.MaxTimestamp() != latest {
		t.Errorf("batch %s: error %v, max timestamp %d, want %d", text, err, b.MaxTimestamp(), latest)
	}
	if b.ProducerID() == 1 {
		return "1" + string(text)
	}
	return string(text)
}

func TestPass(t *testing.T) {
	for name, c := range map[string]struct {
		in, want    string
		purge, keys int64
		state       string // {{purged clean rewritten} tombstones since}
	}{
		"partial batch":        {"abc|ac", ".b.|ac", 0, 9, "{{0 5 5} 0 0}"},
		"one filler per epoch": {"a|a|+a|a|a", "..|..|a", 0, 9, "{{0 5 5} 0 0}"},
		"new tombstone":        {"a|A|b", ".|A|b", 0, 9, "{{0 3 3} 3 77}"},
		"expired tombstone":    {"A|B|c", ".|B|c", 1, 9, "{{1 3 3} 3 77}"},
		"last record":          {"A|B", ".|B", 2, 9, "{{1 2 2} 0 0}"},
		"null key":             {"?a", ".a", 0, 9, "{{0 2 2} 0 0}"},
		"full key map":         {"abacab|a", ".bacab|a", 0, 2, "{{0 3 7} 0 0}"},
		"producer headers":     {"1a|1a|1a|1a|1a|1a|1a|a", "..|1.|1.|1.|1.|1.|a", 0, 9, "{{0 8 8} 0 0}"},
	} {
		batches := parse(c.in)
		end := batches[len(batches)-1].NextOffset()
		p := NewPass(Config{MapBytes: c.keys * KeyBytes, Window: func(id int64) (int64, bool) { return 0, id == 1 }},
			Range{Dirty: c.purge, End: end, Purge: c.purge})
		var got []string
		emit := func(b record.Batch) { got = append(got, render(t, b)) }
		for _, step := range []func(record.Batch) error{p.Scan, func(b record.Batch) error {
			return p.Filter(b, emit)
		}} {
			for _, b := range batches {
				if err := step(b); err != nil {
					t.Fatal(err)
				}
			}
		}
		p.Flush(emit)
		if state := fmt.Sprint(p.State(log.Compaction{}, end, 77)); strings.Join(got, "|") != c.want ||
			state != c.state {
			t.Errorf("%s: got %v in state %s, want %s in state %s", name, got, state, c.want, c.state)
		}
	}
}

func TestPass_FillersDoNotOverflow(t *testing.T) {
	const n = 1 << 30
	p := NewPass(Config{Window: func(int64) (int64, bool) { return 0, false }}, Range{End: 4 * n})
	var ends []int64
	emit := func(b record.Batch) { ends = append(ends, b.NextOffset()) }
	for i := range int64(3) {
		if err := p.Filter(record.Filler(i*n, (i+1)*n, 0), emit); err != nil {
			t.Fatal(err)
		}
	}
	p.Flush(emit)
	if !slices.Equal(ends, []int64{n, 2 * n, 3 * n}) {
		t.Errorf("fillers end at %v", ends)
	}
}

// testLog has sealed segments 0 to 3 and the active one, 4. The first two are clean, with tombstones since time 50.
func testLog() *log.Log {
	l := log.New(log.Settings{IndexInterval: 1}, 0)
	for i, b := range parse("a|b|c|d|e") {
		if i > 0 {
			l.Roll()
		}
		l.Append(b)
	}
	l.Replace(l.Segments()[1], log.Compaction{
		Compaction: event.Compaction{Clean: 2, Rewritten: 2}, Tombstones: 2, TombstonesSince: 50,
	})
	return l
}

func TestPlan(t *testing.T) {
	const never = math.MaxInt64
	for name, c := range map[string]struct {
		ratio, minLag, maxLag, retention, committed int64
		mayPurge                                    bool
		want                                        Range // zero if no pass is due
	}{
		"at the dirty ratio":        {500, 0, never, never, 5, true, Range{2, 4, 0, 0}},
		"below the dirty ratio":     {501, 0, never, never, 5, true, Range{}},
		"uncommitted (KAFKA-13194)": {0, 0, never, never, 3, true, Range{2, 3, 0, 0}},
		"nothing dirty":             {0, 0, 1, never, 2, true, Range{}},
		"minimum lag":               {0, 98, never, never, 5, true, Range{2, 3, 0, 0}},
		"at the maximum lag":        {1000, 0, 98, never, 5, true, Range{}},
		"past the maximum lag":      {1000, 0, 97, never, 5, true, Range{2, 4, 0, 0}},
		"retained (KAFKA-4529)":     {1000, 0, never, 51, 5, true, Range{}},
		"expired tombstones":        {1000, 0, never, 50, 2, true, Range{2, 2, 2, 0}},
		"a follower is copying":     {0, 0, never, 50, 5, false, Range{2, 4, 0, 0}},
	} {
		got, due := Plan(testLog(), event.CompactionPolicy{
			MinDirtyPermille: c.ratio, MinLagMs: c.minLag, MaxLagMs: c.maxLag, DeleteRetentionMs: c.retention,
		}, c.committed, 100, c.mayPurge)
		if due != (c.want != Range{}) || due && got != c.want {
			t.Errorf("%s: got %+v, due %t, want %+v", name, got, due, c.want)
		}
	}
}

func TestGroupEnd(t *testing.T) {
	l := testLog()
	size := l.Active().Size
	for i, limits := range []event.TopicLimits{
		{SegmentBytes: 1},
		{SegmentBytes: 9 * size, Deleted: true, RetentionMs: 9, SegmentMs: 1},
		{SegmentBytes: 3 * size},
		{SegmentBytes: 9 * size, Deleted: true, RetentionMs: -1, SegmentMs: 1},
	} {
		if got := GroupEnd(l, &limits, 0, 4); got != int64(i+1) {
			t.Errorf("%+v: the group ends at %d, want %d", limits, got, i+1)
		}
	}
}
