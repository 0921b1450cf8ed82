package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	direct "github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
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
		Kind: history.Transaction, Invoke: 10, Return: 40, Consumed: consumed,
		Writes: []history.TxnWrite{{Topic: "output"}},
	}
	second := &history.Op{Kind: history.Transaction, Invoke: 50, Return: 60, Consumed: consumed}
	read := &history.Op{
		Kind: history.ReadCommitted, TopicID: "02", Invoke: 20, Return: 30, HighWatermark: 5,
		Records: []history.Record{{}},
	}
	repeated := direct.Violation{Invariant: property.ExactlyOnce, Op: second}
	aborted := direct.Violation{Invariant: property.AbortedRead, Op: read}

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
		{"partition before the read", aborted, output, 25, true},
		{"coordinator before the outcome", aborted, coordinator, 35, true},
		{"coordinator after the outcome", aborted, coordinator, 45, false},
		{"group and a read", aborted, ownGroup, 5, false},
	} {
		var waivers waiver.Set
		waivers.Issue(waiver.UncleanElection, waiver.Of(waiver.Records).In(tt.lost), tt.at)
		scopes := txnLoss(partitions, []*history.Op{read, first, second}, &tt.v)
		if got := waivers.Match(scopes...); got != tt.waived {
			t.Errorf("%s: got waived %t, want %t", tt.name, got, tt.waived)
		}
	}
}
