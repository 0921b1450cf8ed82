package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
)

// A record is acknowledged at event 2. Broker 1 replaces broker 0 at event 10, and commits that record at event 20.
func TestCheckLinearizable_KeepsTheReadsOfEachLeader(t *testing.T) {
	terms := leaderTerms{}
	for _, step := range []struct {
		at      uint64
		node    event.NodeID
		epoch   int32
		hw, end int64
	}{{0, 0, 0, 0, 0}, {10, 1, 1, 0, 1}, {15, 0, 0, 1, 1}, {20, 1, 1, 1, 1}} {
		r := &ledger.Replica{Partition: &ledger.Partition{TP: testTP}, Node: step.node}
		r.Role, r.Epoch, r.HW, r.End = replica.Leader, step.epoch, step.hw, step.end
		terms.observe(r, step.at)
	}
	for _, tt := range []struct {
		name          string
		broker        int
		invoke        uint64
		highWatermark int64
		legal         bool
	}{
		{"the first leader is behind", 0, 5, 0, false},
		{"a follower is behind", 1, 5, 0, true},
		{"a deposed leader is behind", 0, 30, 0, true},
		{"a new leader is behind", 1, 12, 0, true},
		{"the second leader is behind", 1, 30, 0, false},
		{"the second leader is up to date", 1, 30, 1, true},
	} {
		write := produceOp(0, 1, 0)
		read := &history.Op{
			Client: 1, Kind: history.Fetch, Topic: write.Topic, TopicID: write.TopicID, Outcome: history.OK,
			Invoke: tt.invoke, Return: tt.invoke + 1, Broker: &tt.broker, HighWatermark: tt.highWatermark,
		}
		var f violation
		c := newHistoryChecker(recordFirst(&f))
		c.terms = terms
		c.checkLinearizable(testTP, []*history.Op{write, read, finalRead(1, history.NewValue(0, 0))})
		if got := f.Property != property.Linearizability; got != tt.legal {
			t.Errorf("%s: legal is %t, want %t", tt.name, got, tt.legal)
		}
	}
}
