package model

import (
	"testing"

	"github.com/highwater-log/highwater/linearizability/history"
)

func TestCheckTopics(t *testing.T) {
	const create, remove = history.CreateTopic, history.DeleteTopic
	op := func(kind history.Kind, invoke, ret uint64, outcome history.Outcome) *history.Op {
		return &history.Op{Kind: kind, Topic: "t", Invoke: invoke, Return: ret, Outcome: outcome}
	}
	rejected := op(create, 1, 2, history.Fail)
	rejected.Code = tooFewBrokers
	for _, tc := range []struct {
		name   string
		exists bool
		ops    []*history.Op
		want   Verdict
	}{
		{"created once", true, []*history.Op{op(create, 1, 2, history.OK), op(create, 3, 4, history.Fail)}, Legal},
		{"created twice", true, []*history.Op{op(create, 1, 2, history.OK), op(create, 3, 4, history.OK)}, Illegal},
		{"created twice around a deletion with unknown outcome", true,
			[]*history.Op{op(create, 1, 2, history.OK), op(remove, 1, 0, history.Unknown),
				op(create, 3, 4, history.OK)}, Legal},
		{"deleted before it was created", false,
			[]*history.Op{op(remove, 1, 2, history.OK), op(create, 3, 4, history.OK)}, Illegal},
		{"acknowledged but absent", false, []*history.Op{op(create, 1, 2, history.OK)}, Illegal},
		{"unacknowledged and present", true, []*history.Op{op(create, 1, 0, history.Unknown)}, Legal},
		{"unacknowledged and absent", false, []*history.Op{op(create, 1, 0, history.Unknown)}, Legal},
		{"rejected for too few brokers", false, []*history.Op{rejected}, Legal},
		{"rejected for too few brokers but present", true, []*history.Op{rejected}, Illegal},
		{"reported to exist but never created", false, []*history.Op{op(create, 1, 2, history.Fail)}, Illegal},
	} {
		got := CheckTopics(tc.ops, func(string) bool { return tc.exists }, 0)
		if len(got) != 1 || got[0].Verdict != tc.want {
			t.Errorf("%s: %+v, want %s", tc.name, got, tc.want)
		}
	}
}
