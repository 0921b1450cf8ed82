package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// batch returns a single-record batch whose value is label.
func batch(pid int64, sequence int32, label string) record.Batch {
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = pid, 0, sequence
	b.Add(1, nil, []byte(label))
	return b.Build()
}

func produce(b record.Batch) *event.Produce {
	return &event.Produce{Acks: -1, Partitions: []event.ProducePartition{{Name: "t", Batch: b}}}
}

func produceReply(code event.Code, base int64) *event.ProduceReply {
	return &event.ProduceReply{Partitions: []event.ProducePartitionReply{{Code: code, BaseOffset: base}}}
}

func TestIdempotenceChecker(t *testing.T) {
	type step struct {
		pid      int64
		sequence int32
		code     event.Code
		base     int64
	}
	const dup = event.CodeDuplicateSequence
	five := []step{{7, 0, 0, 0}, {7, 1, 0, 1}, {7, 2, 0, 2}, {7, 3, 0, 3}, {7, 4, 0, 4}}
	concat := func(first []step, then ...step) []step { return append(slices.Clone(first), then...) }
	tests := []struct {
		name   string
		steps  []step
		broken bool // at the last step only
	}{
		{"retry gets the same offset", []step{{7, 0, 0, 4}, {7, 1, 0, 5}, {7, 0, 0, 4}}, false},
		{"retry gets another offset", []step{{7, 0, 0, 4}, {7, 0, 0, 5}}, true},
		{"another producer", []step{{7, 0, 0, 4}, {8, 0, 0, 5}}, false},
		{"no offset", []step{{7, 0, 0, -1}}, true},
		{"retriable error is ignored", []step{{7, 0, event.CodeRequestTimedOut, -1}, {7, 0, 0, 4}}, false},
		{"evicted within the window", concat(five, step{7, 0, dup, -1}), true},
		{"evicted outside the window", concat(five, step{7, 5, 0, 5}, step{7, 0, dup, -1}), false},
		{"evicted and never acknowledged", []step{
			{7, 0, event.CodeRequestTimedOut, -1}, {7, 1, 0, 1}, {7, 0, dup, -1},
		}, true},
		{"no producer id", []step{{-1, -1, 0, 4}, {-1, -1, 0, 5}}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var w idempotenceChecker
			for i, s := range tt.steps {
				req := produce(batch(s.pid, s.sequence, "x"))
				w.onProduce(req)
				f := w.onReply(0, req, produceReply(s.code, s.base))
				if want := tt.broken && i == len(tt.steps)-1; (f.Property == property.Idempotence) != want ||
					f.Property == "" != !want {
					t.Fatalf("step %d: unexpected result %v", i, f)
				}
			}
		})
	}
}

// A re-created topic has never seen the batch, so a retry by topic name is appended at a new offset.
func TestIdempotenceChecker_AllowsRecreatedTopic(t *testing.T) {
	var w idempotenceChecker
	req := produce(batch(7, 0, "x"))
	w.onProduce(req)
	check := func(when string, base int64, failure bool) {
		t.Helper()
		if f := w.onReply(0, req, produceReply(0, base)); (f != violation{}) != failure {
			t.Errorf("%s: %v", when, f)
		}
	}
	check("first attempt", 7, false)
	check("retry at another offset", 0, true)
	w.onDeleteTopics(&event.DeleteTopics{Topics: []event.MetadataTopic{{Name: req.Partitions[0].Name}}})
	check("retry after topic deletion", 0, false)
}

func TestIdempotenceChecker_IgnoresAcksZero(t *testing.T) {
	var w idempotenceChecker
	req := produce(batch(7, 0, "x"))
	req.Acks = 0
	w.onProduce(req)
	if f := w.onReply(0, req, produceReply(0, -1)); f != (violation{}) {
		t.Fatal(f)
	}
}

func TestRetryLoss_DamageMustHaveDestroyedItAndBeenDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		damagedFrom, logStart int64
		repairedAt            uint64
		want                  bool
	}{
		"destroyed and deleted":     {4, 6, 150, true},
		"not deleted":               {4, 4, 150, false},
		"unknown log start":         {4, -1, 150, false},
		"only later batches":        {6, 9, 150, false},
		"repaired before the batch": {0, 9, 99, false},
	} {
		var set waiver.Set
		set.Issue(waiver.Damaged, waiver.Of(waiver.Damage).Offsets(c.damagedFrom, waiver.Unbounded), 50).
			Close(c.repairedAt)
		if _, got := set.Find(new(ledger.Partition).RetryLoss(4, 6, 9, c.logStart, 100)...); got != c.want {
			t.Errorf("%s: waived is %t, want %t", name, got, c.want)
		}
	}
}
