package check

import (
	"math/rand/v2"
	"testing"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// produce returns an idempotent acks=all append by client c of n values, numbered from first.
func produce(c int, first uint64, n int, invoke, ret uint64, offset int64) *history.Op {
	op := &history.Op{
		Client: c, Kind: history.Produce, Topic: "t", Invoke: invoke, Return: ret, Outcome: history.OK,
		Acks: -1, Attempts: 1, Offset: offset, PID: int64(c), Sequence: int32(first),
	}
	for i := range n {
		op.Values = append(op.Values, history.NewValue(c, first+uint64(i)))
	}
	return op
}

func fetch(invoke, ret uint64, offset, hw int64, values ...history.Value) *history.Op {
	op := &history.Op{
		Client: 9, Kind: history.Fetch, Topic: "t", Invoke: invoke, Return: ret, Outcome: history.OK,
		Offset: offset, HighWatermark: hw,
	}
	for i, v := range values {
		op.Records = append(op.Records, history.Record{Offset: offset + int64(i), Value: v})
	}
	return op
}

func final(op *history.Op) *history.Op { op.Final = true; return op }

func unknown(op *history.Op) *history.Op {
	op.Outcome, op.Return, op.Offset = history.Unknown, 0, -1
	return op
}

func failed(op *history.Op) *history.Op {
	op.Outcome, op.Offset, op.Code = history.Fail, -1, 10
	return op
}

func TestCheck(t *testing.T) {
	v := history.NewValue
	tests := []struct {
		name string
		want property.Name // empty for none
		ops  []*history.Op
	}{
		{"a clean run", "", []*history.Op{
			produce(0, 0, 2, 1, 4, 0), produce(1, 0, 1, 2, 6, 2), fetch(7, 8, 0, 3, v(0, 0), v(0, 1), v(1, 0)),
			final(fetch(20, 21, 0, 3, v(0, 0), v(0, 1), v(1, 0))),
		}},
		{"an append with unknown outcome may be present", "", []*history.Op{
			unknown(produce(0, 0, 1, 1, 0, 0)), final(fetch(20, 21, 0, 1, v(0, 0))),
		}},
		{"an append with unknown outcome may be absent", "", []*history.Op{
			unknown(produce(0, 0, 1, 1, 0, 0)), final(fetch(20, 21, 0, 0)),
		}},
		{"an acked value is gone", property.LostRecord,
			[]*history.Op{produce(0, 0, 1, 1, 2, 0), final(fetch(20, 21, 0, 1, v(1, 0))), produce(1, 0, 1, 3, 4, 1)}},
		{"the log ends too early", property.CommittedReads, []*history.Op{produce(0, 0, 1, 1, 2, 0), final(fetch(20,
			21, 0, 0))}},
		{"a later call got an earlier offset", property.AppendOrder,
			[]*history.Op{produce(0, 0, 1, 1, 2, 5), produce(1, 0, 1, 3, 4, 4)}},
		{"two concurrent calls may swap", "", []*history.Op{produce(0, 0, 1, 1, 4, 5), produce(1, 0, 1, 2, 3, 4)}},
		{"one offset, two values", property.StableOffsets, []*history.Op{produce(0, 0, 1, 1, 2, 0), produce(1, 0, 1, 1,
			3, 0)}},
		{"one value, two offsets", property.Idempotence, []*history.Op{produce(0, 0, 1, 1, 2, 0), fetch(3, 4, 1, 2,
			v(0, 0))}},
		{"a rejected value appears", property.Idempotence,
			[]*history.Op{failed(produce(0, 0, 1, 1, 2, 0)), fetch(3, 4, 0, 1, v(0, 0))}},
		{"a producer's values are out of order", property.Idempotence, []*history.Op{
			unknown(produce(0, 0, 1, 1, 0, 0)), unknown(produce(0, 1, 1, 2, 0, 0)), fetch(3, 4, 0, 2, v(0, 1), v(0, 0)),
		}},
		{"a read skips", property.CommittedReads, []*history.Op{produce(0, 0, 2, 1, 2, 0), {
			Kind: history.Fetch, Topic: "t", Invoke: 3, Return: 4, Outcome: history.OK, HighWatermark: 2,
			Records: []history.Record{{Offset: 1, Value: v(0, 1)}},
		}}},
		{"a read passes the watermark", property.CommittedReads, []*history.Op{produce(0, 0, 1, 1, 9, 0), fetch(3, 4,
			0, 0, v(0, 0))}},
		{"the watermark goes back", property.CommittedReads,
			[]*history.Op{produce(0, 0, 1, 1, 9, 0), fetch(3, 4, 0, 1, v(0, 0)), fetch(5, 6, 1, 0)}},
		{"foreign bytes", property.CommittedReads, []*history.Op{fetch(3, 4, 0, 1, history.Foreign)}},
		{"the latest offset misses an ack", property.AppendOrder, []*history.Op{produce(0, 0, 1, 1, 2, 0), {
			Kind: history.ListOffsets, Topic: "t", Invoke: 3, Return: 4, Outcome: history.OK, Timestamp: -1, Offset: 0,
		}}},
		{"the final log has a hole", property.NoGaps, []*history.Op{
			unknown(produce(0, 0, 3, 1, 0, 0)), final(fetch(20, 21, 0, 3, v(0, 0))),
			final(fetch(22, 23, 2, 3, v(0, 2))),
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			res := Check(tt.ops, Options{})
			if tt.want == "" {
				if len(res.Violations) > 0 {
					t.Fatalf("violations in a legal history: %v", res.Violations)
				}
				return
			}
			for _, v := range res.Violations {
				if v.Invariant == tt.want {
					return
				}
			}
			t.Fatalf("want a violation of %s, got %v", tt.want, res.Violations)
		})
	}
}

func TestCheck_ReportedLossIsAllowed(t *testing.T) {
	ops := []*history.Op{
		produce(0, 0, 1, 1, 2, 0), produce(0, 1, 1, 3, 4, 1), final(fetch(20, 21, 0, 1, history.NewValue(0, 0))),
	}
	reportedFrom := func(offset int64) Options {
		return Options{ReportedLoss: func(string, int32) (int64, bool) { return offset, true }}
	}
	for _, v := range Check(ops, reportedFrom(1)).Violations {
		t.Errorf("got a violation for a reported loss: %v", v)
	}
	for _, opt := range []Options{{}, reportedFrom(2)} {
		lost := false
		for _, v := range Check(ops, opt).Violations {
			lost = lost || v.Invariant == property.LostRecord
		}
		if !lost {
			t.Error("got no lost-record violation for an unreported loss")
		}
	}
}

// Random legal histories pass, and changing any one record is detected.
func TestCheck_RandomHistories(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range 200 {
		var ops []*history.Op
		var log []history.Value
		now := uint64(1)
		for i := range 100 {
			c := rng.IntN(4)
			op := produce(c, uint64(3*i), 1+rng.IntN(3), now, now+uint64(rng.IntN(3))+1, int64(len(log)))
			log = append(log, op.Values...)
			now = op.Return + 1
			if rng.IntN(5) == 0 {
				unknown(op)
			}
			ops = append(ops, op)
		}
		read := final(fetch(now+1, now+2, 0, int64(len(log)), log...))
		ops = append(ops, read)
		if v := Check(ops, Options{}).Violations; len(v) > 0 {
			t.Fatalf("round %d: legal history: %v", round, v)
		}
		i := rng.IntN(len(log))
		read.Records[i].Value = history.NewValue(7, 7)
		if len(Check(ops, Options{}).Violations) == 0 {
			t.Fatalf("round %d: changed record at %d was not detected", round, i)
		}
	}
}

func BenchmarkCheck(b *testing.B) {
	var ops []*history.Op
	var log []history.Value
	for i := range 10000 {
		op := produce(i%8, uint64(i), 1, uint64(2*i+1), uint64(2*i+2), int64(i))
		log = append(log, op.Values...)
		ops = append(ops, op)
	}
	ops = append(ops, final(fetch(30000, 30001, 0, int64(len(log)), log...)))
	b.ReportAllocs()
	for b.Loop() {
		Check(ops, Options{})
	}
}

// A deposed leader may return a stale high watermark and log start offset, except in final reads.
func TestCheck_StaleReadsAfterLeaderChange(t *testing.T) {
	v := history.NewValue
	trim := &history.Op{
		Kind: history.DeleteRecords, Topic: "t", Invoke: 5, Return: 6, Outcome: history.OK, Offset: 1, LogStart: 1,
	}
	late := fetch(7, 8, 0, 1, v(0, 0))
	moved := Options{LeaderChanged: func(string, int32) bool { return true }}
	ops := []*history.Op{produce(0, 0, 2, 1, 2, 0), fetch(3, 4, 0, 2, v(0, 0), v(0, 1)), trim, late}
	last := final(fetch(20, 21, 1, 2, v(0, 1)))
	last.LogStart = 1
	if got := Check(append(ops, last), moved).Violations; len(got) > 0 {
		t.Fatalf("stale read after a leader change: got %v, want no violation", got)
	}
	if len(Check(append(ops, last), Options{}).Violations) == 0 {
		t.Fatal("stale read without a leader change was not detected")
	}
	late.Final = true
	if len(Check(append(ops, last), moved).Violations) == 0 {
		t.Fatal("stale final read was not detected")
	}
	late.Final, late.Records[0].Value = false, v(7, 7)
	if len(Check(append(ops, last), moved).Violations) == 0 {
		t.Fatal("stale read of a wrong value was not detected")
	}
}

// A new leader may return an old high watermark even in a final read, but never an old latest offset.
func TestCheck_FinalReadsFromNewLeader(t *testing.T) {
	v := history.NewValue
	moved := Options{LeaderChanged: func(string, int32) bool { return true }}
	listed := final(&history.Op{
		Kind: history.ListOffsets, Topic: "t", Invoke: 7, Return: 8, Outcome: history.OK, Timestamp: latest, Offset: 2,
	})
	ops := []*history.Op{
		produce(0, 0, 2, 1, 2, 0), final(fetch(3, 4, 0, 1, v(0, 0))), final(fetch(5, 6, 1, 2, v(0, 1))), listed,
	}
	if got := Check(ops, moved).Violations; len(got) > 0 {
		t.Errorf("old high watermark from a new leader: got %v, want no violation", got)
	}
	if len(Check(ops, Options{}).Violations) == 0 {
		t.Error("old high watermark without a leader change: got no violation, want one")
	}
	listed.Offset = 1
	if len(Check(ops, moved).Violations) == 0 {
		t.Error("old latest offset from a new leader: got no violation, want one")
	}
}
