package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	direct "github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

func TestTxnLoss_CoversOnlyRelatedRecords(t *testing.T) {
	var partitions []*ledger.Partition
	add := func(topic byte, name string, number int32) event.TP {
		tp := event.TP{Topic: event.UUID{topic}, Partition: number}
		partitions = append(partitions, &ledger.Partition{TP: tp, Name: name})
		return tp
	}
	input, output, unrelated := add(1, "input", 0), add(2, "output", 0), add(3, "unrelated", 0)
	coordinator := add(4, metadata.TransactionsTopic, 0)
	own := metadata.PartitionOfKey("g", 2)
	ownGroup, otherGroup := add(5, metadata.OffsetsTopic, own), add(5, metadata.OffsetsTopic, 1-own)

	consumed := []history.Consumed{{Group: "g", Topic: "input"}}
	first := &history.Op{
		Kind: history.Transaction, PID: 7, Invoke: 10, Return: 40, Consumed: consumed,
		Writes: []history.TxnWrite{{Topic: "output"}, {Topic: "input"}},
	}
	second := &history.Op{Kind: history.Transaction, Invoke: 50, Return: 60, Consumed: consumed}
	read := &history.Op{
		Kind: history.ReadCommitted, TopicID: "02", Invoke: 20, Return: 30, HighWatermark: 5,
		Records: []history.Record{{}},
	}
	repeated := direct.Violation{Invariant: property.ExactlyOnce, Op: second}
	aborted := direct.Violation{Invariant: property.AbortedRead, Op: read}
	partial := func(op *history.Op) direct.Violation {
		return direct.Violation{Invariant: property.PartialTransaction, Op: op, Log: "output-0"}
	}

	for _, tt := range []struct {
		name   string
		v      direct.Violation
		lost   event.TP
		at     uint64
		waived bool
	}{
		{"input", repeated, input, 5, true},
		{"output of the previous transaction", repeated, output, 45, true},
		{"own group", repeated, ownGroup, 45, true},
		{"unrelated topic", repeated, unrelated, 45, false},
		{"other group", repeated, otherGroup, 45, false},
		{"partition before the read", aborted, output, 25, false},
		{"coordinator before the outcome", aborted, coordinator, 35, false},
		{"coordinator of an orphan", partial(first), coordinator, 45, true},
		{"coordinator of a completed transaction", partial(second), coordinator, 65, false},
		{"partition that lacks its part", partial(first), output, 45, true},
		{"partition that has its part", partial(first), input, 45, false},
		{"group and a read", aborted, ownGroup, 5, false},
	} {
		var waivers waiver.Set
		waivers.Issue(waiver.UncleanElection, waiver.Of(waiver.Records).In(tt.lost), tt.at)
		scopes := txnLoss(partitions, []*history.Op{read, first, second}, abortedOrphans{{ID: 7}: true}, &tt.v)
		if _, got := waivers.Find(scopes...); got != tt.waived {
			t.Errorf("%s: got waived %t, want %t", tt.name, got, tt.waived)
		}
	}
}

func TestProgressLoss_CoversOnlyWhatCanCauseTheError(t *testing.T) {
	var partitions []*ledger.Partition
	tps := map[string]event.TP{}
	for i, name := range []string{"output", "other", "plain", metadata.TransactionsTopic, metadata.OffsetsTopic} {
		tps[name] = event.TP{Topic: event.UUID{byte(i + 1)}}
		partitions = append(partitions, &ledger.Partition{TP: tps[name], Name: name})
	}
	h := &fault.Header{
		Topics:       []fault.Topic{{Name: "output"}, {Name: "other"}, {Name: "plain"}},
		Transactions: &fault.TxnLimits{PlainTopics: 1},
	}
	failed := func(kind history.Kind, code event.Code) *history.Op {
		return &history.Op{Kind: kind, Code: int16(code), TopicID: "01", Writes: []history.TxnWrite{{Topic: "output"}}}
	}
	stuck := failed(history.Transaction, event.CodeConcurrentTransactions)
	rejected := failed(history.Transaction, event.CodeOutOfOrderSequence)
	hanging := failed(history.ReadCommitted, event.CodeUnstableOffsetCommit)
	unreadable := failed(history.ReadCommitted, event.CodeKafkaStorageError)

	for _, tt := range []struct {
		op     *history.Op
		loss   waiver.Loss
		topic  string
		waived bool
	}{
		{stuck, waiver.Damage, "output", true},
		{stuck, waiver.Records, "output", false},
		{stuck, waiver.Damage, "plain", false},
		{stuck, waiver.Records, metadata.OffsetsTopic, false},
		{rejected, waiver.Records, "output", true},
		{rejected, waiver.Damage, "other", false},
		{hanging, waiver.Records, metadata.TransactionsTopic, false},
		{hanging, waiver.Records, "output", false},
		{hanging, waiver.Damage, metadata.TransactionsTopic, true},
		{hanging, waiver.Records, metadata.OffsetsTopic, false},
		{unreadable, waiver.Damage, "output", true},
		{unreadable, waiver.Damage, metadata.TransactionsTopic, false},
	} {
		var waivers waiver.Set
		waivers.Issue(waiver.Damaged, waiver.Of(tt.loss).In(tps[tt.topic]), 1)
		if _, got := waivers.Find(progressLoss(partitions, h, tt.op)...); got != tt.waived {
			t.Errorf("%s after loss %d in %s: got waived %t, want %t", event.Code(tt.op.Code), tt.loss, tt.topic, got,
				tt.waived)
		}
	}
}
