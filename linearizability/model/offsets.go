package model

import (
	"cmp"
	"time"

	"github.com/highwater-log/highwater/linearizability/history"
)

// Offset is the result of checking the committed offset of one group and partition.
type Offset struct {
	Group     string  `json:"group"`
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Verdict   Verdict `json:"verdict"`
	Text      string  `json:"text,omitempty"` // why the verdict is not Legal
}

// CheckOffsets checks that the CommitOffset and FetchOffset operations of each group and partition form a linearizable
// register that starts without an offset. timeout limits each search, and is 2 s if 0.
func CheckOffsets(ops []*history.Op, timeout time.Duration) []Offset {
	var results []Offset
	registers := map[Offset][]RegisterOp{}
	for _, op := range ops {
		write := op.Kind == history.CommitOffset && op.Outcome != history.Fail
		read := op.Kind == history.FetchOffset && op.Outcome == history.OK
		if !write && !read {
			continue
		}
		key := Offset{Group: op.Group, Topic: op.Topic, Partition: op.Partition}
		if registers[key] == nil {
			results = append(results, key)
		}
		call := RegisterOp{Write: write, Value: op.Offset, Invoke: op.Invoke}
		if op.Outcome == history.OK {
			call.Return = op.Return
		}
		registers[key] = append(registers[key], call)
	}
	for i, key := range results {
		o := &results[i]
		o.Verdict = searchRegisterWithin(withoutNeedlessWrites(registers[key]), cmp.Or(timeout, 2*time.Second))
		switch o.Verdict {
		case Illegal:
			o.Text = ExplainRegister(registers[key])
		case Unknown:
			o.Text = "the search timed out"
		}
	}
	return results
}
