package check

import (
	"cmp"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// The only partition of the topic t, and the ID of t as histories have it.
var (
	testTP = event.TP{Topic: event.UUID{1}}
	tID    = testTP.Topic.String()
)

// recordFirst returns a reporter that keeps the first violation that no waiver for the given scopes covers.
func recordFirst(first *violation, waived ...waiver.Scope) reporter {
	var set waiver.Set
	for _, s := range waived {
		set.Issue(waiver.Damaged, s, 0)
	}
	return func(f violation, scopes ...waiver.Scope) bool {
		if _, waived := set.Find(scopes...); waived {
			return true
		}
		*first = cmp.Or(*first, f)
		return false
	}
}

// newHistoryChecker returns a checker for the topic t, which has one partition and the given branches after its first.
func newHistoryChecker(report reporter, branches ...*ledger.Branch) *historyChecker {
	return &historyChecker{
		header: &fault.Header{Topics: []fault.Topic{{Name: "t", Partitions: 1}}}, report: report,
		partitions: []*ledger.Partition{{TP: testTP, Name: "t", Branches: append([]*ledger.Branch{{}}, branches...)}},
	}
}

// produceOp returns a produce of client 0's n-th value, acknowledged at offset.
func produceOp(n uint64, invoke uint64, offset int64) *history.Op {
	return &history.Op{
		Kind: history.Produce, Topic: "t", TopicID: tID, Invoke: invoke, Return: invoke + 1, Outcome: history.OK,
		Acks:     -1,
		Attempts: 1, Values: []history.Value{history.NewValue(0, n)}, Offset: offset, PID: -1,
	}
}

// finalRead returns a final fetch that sees values from offset 0 and high watermark hw.
func finalRead(hw int64, values ...history.Value) *history.Op {
	op := &history.Op{
		Client: 1, Kind: history.Fetch, Topic: "t", TopicID: tID, Invoke: 100, Return: 101, Outcome: history.OK,
		HighWatermark: hw, Final: true,
	}
	for i, v := range values {
		op.Records = append(op.Records, history.Record{Offset: int64(i), Value: v})
	}
	return op
}

func topicOp(kind history.Kind, invoke uint64, outcome history.Outcome) *history.Op {
	return &history.Op{Client: 2, Kind: kind, Topic: "t", Invoke: invoke, Return: invoke + 1, Outcome: outcome}
}

func deleteRecordsOp(invoke, returned uint64, start int64) *history.Op {
	return &history.Op{
		Client: 2, Kind: history.DeleteRecords, Topic: "t", TopicID: tID, Invoke: invoke, Return: returned,
		Outcome: history.OK, Offset: start, LogStart: start,
	}
}

// readWithLogStart returns a fetch whose response reports the given log start offset.
func readWithLogStart(start int64, invoke uint64) *history.Op {
	op := finalRead(start)
	op.Invoke, op.Return, op.Final, op.Offset, op.LogStart = invoke, invoke+1, false, start, start
	return op
}

// failedRead returns a final fetch that failed with code.
func failedRead(code event.Code) *history.Op {
	op := finalRead(0)
	op.Invoke, op.Return, op.Outcome, op.Code = 200, 201, history.Fail, int16(code)
	return op
}

func TestCheckHistory(t *testing.T) {
	v := func(n uint64) history.Value { return history.NewValue(0, n) }
	ack := produceOp(0, 1, 0)
	const damaged, notLeader = event.CodeKafkaStorageError, event.CodeNotLeaderOrFollower
	tests := []struct {
		name      string
		damage    bool
		recreated uint64 // event number at which the topic was created again
		ended     string
		want      property.Name
		partition int32 // damaged partition; the history uses partition 0
		from      int64 // first damaged offset
		ops       []*history.Op
	}{
		{name: "valid", ops: []*history.Op{ack, finalRead(1, v(0))}},
		{name: "no final read", want: property.LostRecord, ops: []*history.Op{ack}},
		{name: "incomplete final read", want: property.LostRecord, ops: []*history.Op{ack, failedRead(notLeader)}},
		{name: "damage reported without a fault", want: property.LostRecord, ops: []*history.Op{ack,
			failedRead(damaged)}},
		{name: "two values at one offset", want: property.StableOffsets, ops: []*history.Op{ack, finalRead(1, v(1)),
			produceOp(1, 1, 1)}},
		{name: "two values, topic re-created", recreated: 55, ops: []*history.Op{
			topicOp(history.CreateTopic, 0, history.Unknown), ack, topicOp(history.DeleteTopic, 50, history.OK),
			produceOp(1, 60, 0), finalRead(0),
		}},
		{name: "read before the deletion, acknowledged after it", recreated: 155, ops: []*history.Op{
			topicOp(history.CreateTopic, 0, history.Unknown), topicOp(history.DeleteTopic, 150, history.OK),
			finalRead(1, v(0)), produceOp(0, 160, 0),
		}},
		{name: "DeleteRecords response after topic deletion", recreated: 55, ops: []*history.Op{
			topicOp(history.CreateTopic, 0, history.Unknown), ack, deleteRecordsOp(20, 60, 1), readWithLogStart(1, 30),
			topicOp(history.DeleteTopic, 50, history.OK), finalRead(0),
		}},
		{name: "log start advances without DeleteRecords", recreated: 55, want: property.LogStart, ops: []*history.Op{
			topicOp(history.CreateTopic, 0, history.Unknown), ack, readWithLogStart(1, 30),
			topicOp(history.DeleteTopic, 50, history.OK), finalRead(0),
		}},
		{name: "two values before the deletion", recreated: 55, want: property.StableOffsets, ops: []*history.Op{
			topicOp(history.CreateTopic, 0, history.Unknown), ack, produceOp(1, 40, 0),
			topicOp(history.DeleteTopic, 50, history.OK),
		}},
		{name: "two values, topic not re-created", want: property.StableOffsets, ops: []*history.Op{
			topicOp(history.CreateTopic, 0, history.Unknown), ack, topicOp(history.DeleteTopic, 50, history.OK),
			produceOp(1, 60, 0),
		}},
		{name: "reported damage", damage: true, ops: []*history.Op{ack, failedRead(damaged)}},
		{
			name: "damage reported for the wrong partition", damage: true, partition: 1, want: property.LostRecord,
			ops: []*history.Op{ack, failedRead(damaged)},
		},
		{name: "loss from the damaged offset", damage: true, from: 1,
			ops: []*history.Op{ack, produceOp(1, 3, 1), finalRead(1, v(0)), failedRead(damaged)}},
		{name: "loss before the damaged offset", damage: true, from: 2, want: property.LostRecord,
			ops: []*history.Op{ack, produceOp(1, 3, 1), finalRead(2, v(0)), failedRead(damaged)}},
		{
			name: "other error codes do not report damage", damage: true, want: property.LostRecord,
			ops: []*history.Op{ack, failedRead(notLeader)},
		},
		{name: "unreported loss", damage: true, want: property.NoGaps,
			ops: []*history.Op{ack, produceOp(1, 3, 1), finalRead(2, v(0))}},
		{name: "halt with a reason", damage: true, ended: "lost: the journal is gone", ops: []*history.Op{ack}},
		{name: "halt does not waive foreign bytes", damage: true, ended: "lost: the journal is gone",
			want: property.CommittedReads,
			ops:  []*history.Op{finalRead(1, history.Foreign)}},
		{name: "damage does not waive a changed value", damage: true, want: property.StableOffsets,
			ops: []*history.Op{ack, produceOp(1, 1, 1), finalRead(1, v(1)), failedRead(damaged)}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var f violation
			var waived []waiver.Scope
			if tt.damage {
				tp := event.TP{Topic: testTP.Topic, Partition: tt.partition}
				waived = append(waived, waiver.Of(waiver.Damage).In(tp).Offsets(tt.from, waiver.Unbounded))
			}
			c := newHistoryChecker(recordFirst(&f, waived...))
			c.halted = tt.ended != ""
			if tt.recreated > 0 {
				c.header.Topics[0].ToDelete = true
				c.partitions = append(c.partitions, &ledger.Partition{Name: "t", CreatedAt: tt.recreated})
			}
			c.check(tt.ops)
			if f.Property != tt.want {
				t.Fatalf("want violation %q, got %v", tt.want, f)
			}
		})
	}
}

func TestCheckLinearizable(t *testing.T) {
	ops := []*history.Op{
		produceOp(0, 1, 0), produceOp(1, 3, 1), finalRead(2, history.NewValue(0, 0), history.NewValue(0, 1)),
	}
	var f violation
	c := newHistoryChecker(recordFirst(&f))
	c.checkLinearizable(testTP, ops)
	if f != (violation{}) {
		t.Fatal(f)
	}
	ops[0].Invoke, ops[0].Return = 5, 6 // invoked after the second produce returned
	c.checkLinearizable(testTP, ops)
	if f.Property != property.Linearizability {
		t.Fatal(f)
	}
}

// An unclean election at event 20 replaces the records from offset 1, and all replicas have followed by event 30.
func TestCheckHistory_ContinuesAfterUncleanElection(t *testing.T) {
	v := func(n uint64) history.Value { return history.NewValue(0, n) }
	kept, lost := produceOp(0, 1, 0), produceOp(1, 3, 1)
	for name, tt := range map[string]struct {
		ops  []*history.Op
		want property.Name
	}{
		"replaced record":       {[]*history.Op{kept, lost, produceOp(2, 40, 1), finalRead(2, v(0), v(2))}, ""},
		"deposed leader":        {[]*history.Op{kept, produceOp(1, 25, 1), finalRead(1, v(0))}, ""},
		"loss below the branch": {[]*history.Op{kept, lost, finalRead(0)}, property.CommittedReads},
		"loss on the branch": {
			[]*history.Op{kept, produceOp(2, 40, 1), finalRead(1, v(0))}, property.CommittedReads,
		},
		"conflict before it": {
			[]*history.Op{kept, lost, produceOp(2, 5, 1), finalRead(1, v(0))}, property.StableOffsets,
		},
	} {
		var f violation
		newHistoryChecker(recordFirst(&f), &ledger.Branch{Offset: 1, Opened: 20, Settled: 30}).check(tt.ops)
		if f.Property != tt.want {
			t.Errorf("%s: got %+v, want %q", name, f, tt.want)
		}
	}
}

func TestIsIllegal_ATimeoutIsNoAnswer(t *testing.T) {
	cl := cluster.New(cluster.Config{})
	if isIllegal(cl, property.Linearizability, model.Unknown) {
		t.Error("a search that has timed out is a violation")
	}
	if got := cl.Close().Checks[property.Linearizability]; got.Cases != 0 || len(got.Exemptions) != 1 {
		t.Errorf("got %+v, want one exemption and no checked case", got)
	}
}

func TestHistoryChecker_AcceptsASecondCopyOnlyOfADestroyedAndDeletedRecord(t *testing.T) {
	write := produceOp(1, 10, 1)
	write.PID, write.Attempts, write.Return = 7, 2, 30
	read := &history.Op{
		Kind: history.Fetch, Topic: "t", TopicID: tID, Invoke: 12, Return: 13, Outcome: history.OK, HighWatermark: 1,
		Records: []history.Record{{Offset: 0, Value: write.Values[0]}},
	}
	for name, tt := range map[string]struct {
		damagedFrom, trimmed int64
		want                 property.Name
	}{
		"destroyed and deleted": {0, 1, ""},
		"only destroyed":        {0, 0, property.Idempotence},
		"only deleted":          {1, 1, property.Idempotence},
	} {
		var got violation
		c := newHistoryChecker(recordFirst(&got, waiver.Of(waiver.Damage).Offsets(tt.damagedFrom, waiver.Unbounded)))
		c.partitions[0].Trimmed = tt.trimmed
		c.checkPartition(partitionKey{"t", 0}, []*history.Op{write, read})
		if got.Property != tt.want {
			t.Errorf("%s: got %v, want a violation of %q", name, got, tt.want)
		}
	}
}

// After a leader change, an acks=1 batch may be lost but may not move. An acks=all batch must survive.
func TestRelaxLeaderAcks(t *testing.T) {
	v := func(n uint64) history.Value { return history.NewValue(0, n) }
	checked := func(steady bool, ops ...*history.Op) property.Name {
		var f violation
		c := newHistoryChecker(recordFirst(&f))
		c.header.Topics[0].Replicas = 3
		c.stable = func(string, int32) bool { return steady }
		c.check(ops)
		return f.Property
	}
	leaderOnly := produceOp(1, 3, 1)
	leaderOnly.Acks = 1
	all := produceOp(0, 1, 0)
	for name, tc := range map[string]struct {
		steady bool
		ops    []*history.Op
		want   property.Name
	}{
		"gone":                         {false, []*history.Op{all, leaderOnly, finalRead(1, v(0))}, ""},
		"lost without a leader change": {true, []*history.Op{all, leaderOnly, finalRead(1, v(0))}, property.LostRecord},
		"there":                        {false, []*history.Op{all, leaderOnly, finalRead(2, v(0), v(1))}, ""},
		"at another offset": {false, []*history.Op{all, leaderOnly, finalRead(3, v(0), v(7), v(1))},
			property.StableOffsets},
		"acks=all batch lost": {false, []*history.Op{all, finalRead(0)}, property.LostRecord},
	} {
		if got := checked(tc.steady, tc.ops...); got != tc.want {
			t.Errorf("%s: got violation %q, want %q", name, got, tc.want)
		}
	}
}

func TestPlannedChanges_KeepLeaderAcks(t *testing.T) {
	for failedOver, want := range map[bool]property.Name{false: property.LostRecord, true: ""} {
		var f violation
		c := newHistoryChecker(recordFirst(&f))
		c.header.Topics[0].Replicas = 3
		if !failedOver {
			c.planned.Attach(false)
		}
		write := produceOp(0, 1, 0)
		write.Acks = 1
		c.check([]*history.Op{write, finalRead(0)})
		if f.Property != want {
			t.Errorf("failover %t: got violation %q, want %q", failedOver, f.Property, want)
		}
	}
}
