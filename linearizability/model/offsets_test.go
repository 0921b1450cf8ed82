package model

import (
	"testing"

	"github.com/highwater-log/highwater/linearizability/history"
)

func TestCheckOffsets(t *testing.T) {
	commit := func(offset int64, outcome history.Outcome) history.Op {
		return history.Op{Kind: history.CommitOffset, Group: "g", Offset: offset, Outcome: outcome}
	}
	fetch := func(group string, offset int64) history.Op {
		return history.Op{Kind: history.FetchOffset, Group: group, Offset: offset, Outcome: history.OK}
	}
	const ok, fail, unknown = history.OK, history.Fail, history.Unknown
	for _, c := range []struct {
		name string
		ops  []history.Op
		want Verdict // of the last register
	}{
		{"latest commit", []history.Op{commit(1, ok), commit(2, ok), fetch("g", 2)}, Legal},
		{"lost commit", []history.Op{commit(1, ok), commit(2, ok), fetch("g", 1)}, Illegal},
		{"lost group", []history.Op{commit(1, ok), fetch("g", -1)}, Illegal},
		{"another group", []history.Op{commit(1, ok), fetch("h", -1)}, Legal},
		{"late commit", []history.Op{commit(1, unknown), commit(2, ok), fetch("g", 1)}, Legal},
		{"rejected commit", []history.Op{commit(1, fail), fetch("g", 1)}, Illegal},
	} {
		var ops []*history.Op
		for i := range c.ops {
			c.ops[i].Invoke, c.ops[i].Return = uint64(2*i+1), uint64(2*i+2)
			ops = append(ops, &c.ops[i])
		}
		results := CheckOffsets(ops, 0)
		if got := results[len(results)-1]; got.Verdict != c.want || (got.Text == "") != (c.want == Legal) {
			t.Errorf("%s: got %+v, want %s", c.name, got, c.want)
		}
	}
}
