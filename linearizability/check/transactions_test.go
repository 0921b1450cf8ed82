package check

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

func TestCheck_FindsTransactionAnomalies(t *testing.T) {
	type run struct{ first, aborted, second, a, b *history.Op }
	for _, tt := range []struct {
		name string
		want property.Name
		edit func(h run)
	}{
		{"valid", "", func(run) {}},
		{"unknown outcome, not committed", "", func(h run) { h.aborted.Outcome = history.Unknown }},
		{"deleted by retention", "", func(h run) { h.a.Offset, h.a.Records = 1, h.a.Records[1:] }},
		{"compacted", "", func(h run) {
			h.first.Writes[0].Key, h.second.Writes[0].Key, h.a.Records = "k", "k", h.a.Records[1:]
		}},
		{"displaced by an aborted record", property.PartialTransaction, func(h run) {
			h.first.Writes[0].Key, h.aborted.Writes[0].Key, h.a.Records = "k", "k", h.a.Records[1:]
		}},
		{"aborted read", property.AbortedRead, func(h run) { h.second.Outcome = history.Fail }},
		{"read before the commit", property.AbortedRead, func(h run) { h.second.Commit = 11 }},
		{"partial transaction", property.PartialTransaction, func(h run) { h.b.Records = nil }},
		{"only the offsets committed", property.PartialTransaction, func(h run) {
			h.a.Records,
				h.b.Records = h.a.Records[1:], nil
		}},
		{"skipped write", property.LostTransaction, func(h run) { h.a.Records = h.a.Records[:1] }},
		{"lost tail", property.LostTransaction, func(h run) { h.a.Records, h.a.End = h.a.Records[:1], 4 }},
		{"duplicate", property.TransactionDuplicate, func(h run) {
			h.b.Records = append(h.b.Records,
				history.Record{Offset: 1, Value: 2})
		}},
		{"input consumed twice", property.ExactlyOnce, func(h run) { h.second.Consumed[0].From = 0 }},
		{"aborted offsets took effect", property.ExactlyOnce, func(h run) { h.second.Consumed[0].From = 7 }},
		{"foreign value", property.CommittedReads, func(h run) { h.b.Records[0].Value = 9 }},
		{"read beyond its end", property.CommittedReads, func(h run) { h.a.Offset, h.a.End = 7, 3 }},
	} {
		txn := func(outcome history.Outcome, from, to, offset int64, v history.Value) *history.Op {
			return &history.Op{
				Kind: history.Transaction, Outcome: outcome, Consumed: []history.Consumed{{From: from, To: to}},
				Writes: []history.TxnWrite{{Topic: "a", Offset: offset, Value: v}},
			}
		}
		read := func(topic string, records ...history.Record) *history.Op {
			return &history.Op{
				Kind: history.ReadCommitted, Outcome: history.OK, Return: 10, Topic: topic, End: 6, Records: records,
				Final: true,
			}
		}
		h := run{
			txn(history.Unknown, 0, 5, 0, 1), txn(history.Fail, 5, 7, 2, 3), txn(history.OK, 5, 9, 4, 4),
			read("a", history.Record{Value: 1}, history.Record{Offset: 4, Value: 4}),
			read("b", history.Record{Value: 2}),
		}
		h.first.Writes = append(h.first.Writes, history.TxnWrite{Topic: "b", Offset: -1, Value: 2})
		tt.edit(h)
		got := append(Check([]*history.Op{h.first, h.aborted, h.second, h.a, h.b}, Options{}).Violations, Violation{})
		if got[0].Invariant != tt.want {
			t.Errorf("%s: got %v, want %q", tt.name, got, tt.want)
		}
		for _, m := range regexp.MustCompile(`\[(\d), (\d)\)`).FindAllStringSubmatch(fmt.Sprint(got), -1) {
			if m[1] > m[2] {
				t.Errorf("%s: got %v, want no inverted range", tt.name, got)
			}
		}
	}
}
