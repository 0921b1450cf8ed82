package model

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
)

// randomHistory returns a legal history of n overlapping appends, some with unknown outcome, interleaved with reads.
func randomHistory(rng *rand.Rand, n int) []*history.Op {
	var ops []*history.Op
	var log []history.Value
	now := uint64(10)
	for i := range n {
		v := history.NewValue(i%5, uint64(i))
		op := &history.Op{
			Client: i % 5, Kind: history.Produce, Topic: "t", Invoke: now - uint64(rng.IntN(8)),
			Return:  now + uint64(rng.IntN(8)) + 1,
			Outcome: history.OK, Acks: -1, Attempts: 1, Values: []history.Value{v}, Offset: int64(len(log)),
			PID: int64(i % 5),
		}
		if rng.IntN(6) == 0 {
			op.Outcome, op.Return, op.Offset = history.Unknown, 0, -1
		}
		if op.Outcome == history.OK || rng.IntN(2) == 0 {
			log = append(log, v)
		}
		ops = append(ops, op)
		now += 3
		if rng.IntN(4) == 0 {
			now += 20
			ops = append(ops, &history.Op{
				Client: 7, Kind: history.ListOffsets, Topic: "t", Invoke: now, Return: now + 1, Outcome: history.OK,
				Timestamp: -1, Offset: int64(len(log)),
			})
			now += 20
		}
	}
	read := &history.Op{Client: 8, Kind: history.Fetch, Topic: "t", Invoke: now + 50, Return: now + 51,
		Outcome: history.OK, HighWatermark: int64(len(log)), Final: true}
	for i, v := range log {
		read.Records = append(read.Records, history.Record{Offset: int64(i), Value: v})
	}
	return append(ops, read)
}

func TestCheck_LegalWindows(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for range 20 {
		for _, w := range Check(randomHistory(rng, 120), Options{MaxOps: 60, Windows: 4}) {
			if w.Verdict != Legal || w.Ops == 0 {
				t.Fatalf("window of a legal history: %+v", w)
			}
		}
	}
}

// Both checkers detect when two non-overlapping appends swap offsets.
func TestCheck_AgreesWithDirectChecker(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	found := 0
	for range 50 {
		ops := randomHistory(rng, 60)
		i, j := rng.IntN(20), 30+rng.IntN(20)
		var acked []*history.Op
		for _, op := range ops {
			if op.Acked() {
				acked = append(acked, op)
			}
		}
		a, b := acked[i], acked[j%len(acked)]
		a.Offset, b.Offset = b.Offset, a.Offset
		direct := len(check.Check(ops, check.Options{}).Violations) > 0
		searched := false
		for _, w := range Check(ops, Options{}) {
			searched = searched || w.Verdict == Illegal
		}
		if !direct || !searched {
			t.Fatalf("swapped offsets %d and %d: direct checker %v, search %v", a.Offset, b.Offset, direct, searched)
		}
		found++
	}
	if found != 50 {
		t.Fatalf("checked %d swaps, want 50", found)
	}
}

// If the log starts in the middle of an append, the remainder of that append is ignored.
func TestCheck_ALogMayBeginInsideAnAppend(t *testing.T) {
	for _, outcome := range []history.Outcome{history.OK, history.Unknown} {
		values := []history.Value{history.NewValue(0, 0), history.NewValue(0, 1), history.NewValue(0, 2)}
		first := &history.Op{Client: 0, Kind: history.Produce, Topic: "t", Invoke: 1, Return: 2, Outcome: outcome,
			Acks: -1, Attempts: 1, Values: values[:2], Offset: 0, PID: -1}
		second := &history.Op{Client: 0, Kind: history.Produce, Topic: "t", Invoke: 5, Return: 6, Outcome: history.OK,
			Acks: -1, Attempts: 1, Values: values[2:], Offset: 2, PID: -1}
		if outcome == history.Unknown {
			first.Return, first.Offset = 0, -1
		}
		latest := func(at uint64, offset int64) *history.Op {
			return &history.Op{Client: 1, Kind: history.ListOffsets, Topic: "t", Invoke: at, Return: at + 1,
				Outcome: history.OK, Timestamp: -1, Offset: offset}
		}
		read := &history.Op{Client: 2, Kind: history.Fetch, Topic: "t", Invoke: 20, Return: 21, Outcome: history.OK,
			HighWatermark: 3, LogStart: 1, Final: true,
			Records: []history.Record{{Offset: 1, Value: values[1]}, {Offset: 2, Value: values[2]}}}
		for _, w := range Check([]*history.Op{first, latest(3, 2), second, latest(8, 3), read}, Options{}) {
			if w.Verdict != Legal || w.From != 2 {
				t.Errorf("%s: window of a legal history: %+v", outcome, w)
			}
		}
		for _, w := range Check([]*history.Op{first, second, latest(8, 2), read}, Options{}) {
			if w.Verdict != Illegal {
				t.Errorf("%s: decreasing end offset was not detected: %+v", outcome, w)
			}
		}
	}
}

// A deposed leader may return a stale end offset. That is not linearizable, but LeaderChanged allows it.
func TestCheck_StaleEndAfterLeaderChange(t *testing.T) {
	produce := func(at uint64, offset int64) *history.Op {
		return &history.Op{Kind: history.Produce, Topic: "t", Invoke: at, Return: at + 1, Outcome: history.OK, Acks: -1,
			Attempts: 1, PID: -1,
			Values: []history.Value{history.NewValue(0, uint64(offset))}, Offset: offset}
	}
	old := &history.Op{
		Client: 1, Kind: history.Fetch, Topic: "t", Invoke: 9, Return: 10, Outcome: history.OK, HighWatermark: 1,
	}
	read := &history.Op{Client: 1, Kind: history.Fetch, Topic: "t", Invoke: 20, Return: 21, Outcome: history.OK,
		HighWatermark: 2, Final: true,
		Records: []history.Record{
			{Offset: 0, Value: history.NewValue(0, 0)}, {Offset: 1, Value: history.NewValue(0, 1)},
		}}
	ops := []*history.Op{produce(1, 0), produce(5, 1), old, read}
	for moved, want := range map[bool]Verdict{false: Illegal, true: Legal} {
		if w := Check(ops, Options{LeaderChanged: moved}); len(w) != 1 || w[0].Verdict != want {
			t.Errorf("LeaderChanged=%t: got %+v, want %s", moved, w, want)
		}
	}
	ops[1].Offset = 0
	if w := Check(ops, Options{LeaderChanged: true}); w[0].Verdict != Illegal {
		t.Errorf("two appends at one offset were not detected: %+v", w)
	}
}

func TestCheck_FinalReadMustHoldTheAppendedValues(t *testing.T) {
	ops := randomHistory(rand.New(rand.NewPCG(1, 2)), 20)
	acked := ops[slices.IndexFunc(ops, (*history.Op).Acked)]
	ops[len(ops)-1].Records[acked.Offset].Value = history.NewValue(9, 9)
	if got := Check(ops, Options{}); len(got) != 1 || got[0].Verdict != Illegal {
		t.Errorf("got %+v, want one illegal window", got)
	}
}

func TestCheck_WindowsCoverTheAppendsThatTheFinalLogLacks(t *testing.T) {
	for _, c := range []struct{ offset, records, from, to int64 }{{7, 2, 7, 9}, {5, 1, 5, 6}, {3, 4, 5, 7}} {
		lost := &history.Op{Kind: history.Produce, Topic: "t", Invoke: 1, Return: 2, Outcome: history.OK, Acks: -1,
			Offset: c.offset}
		for i := range uint64(c.records) {
			lost.Values = append(lost.Values, history.NewValue(0, i))
		}
		read := &history.Op{Kind: history.Fetch, Topic: "t", Invoke: 3, Return: 4, Outcome: history.OK, Final: true,
			LogStart: 5, HighWatermark: 5}
		w := Check([]*history.Op{lost, read}, Options{})[0]
		if w.Verdict != Illegal || w.From != c.from || w.To != c.to {
			t.Errorf("append at %d: got the %s window [%d, %d), want the illegal window [%d, %d)",
				c.offset, w.Verdict, w.From, w.To, c.from, c.to)
		}
	}
}
