package torture

import (
	"testing"

	"github.com/highwater-log/highwater/linearizability/history"
)

func TestCheckHistory_CountsRecords(t *testing.T) {
	log := func(from int64, numbers ...uint64) []*history.Op {
		read := &history.Op{
			Kind: history.Fetch, Invoke: 90, Return: 91, Outcome: history.OK, Final: true,
			HighWatermark: from + int64(len(numbers)), LogStart: from,
		}
		for i, n := range numbers {
			read.Records = append(read.Records, history.Record{Offset: from + int64(i), Value: history.NewValue(0, n)})
		}
		ops := []*history.Op{read}
		for n := range uint64(3) { // acknowledged at offsets 0, 1, 2
			ops = append(ops, &history.Op{
				Kind: history.Produce, Invoke: 2*n + 1, Return: 2*n + 2, Outcome: history.OK, Acks: -1, Attempts: 1,
				PID:    -1,
				Values: []history.Value{history.NewValue(0, n)}, Offset: int64(n),
			})
		}
		return ops
	}
	for _, tc := range []struct {
		name             string
		ops              []*history.Op
		lost, duplicated int
		valid            bool
	}{
		{"complete", log(0, 0, 1, 2), 0, 0, true},
		{"tail lost", log(0, 0, 1), 1, 0, false},
		{"duplicate", log(0, 0, 1, 2, 1), 0, 1, false},
		{"first record replaces the second", log(0, 0, 0, 2), 1, 1, false},
		{"log start advanced", log(1, 1, 2), 1, 0, false},
	} {
		v := CheckHistory(tc.ops)
		if err := v.Err(); v.Acked != 3 || v.Lost != tc.lost || v.Duplicated != tc.duplicated ||
			(err == nil) != tc.valid {
			t.Errorf("%s: acked=%d lost=%d duplicated=%d: %v", tc.name, v.Acked, v.Lost, v.Duplicated, err)
		}
	}
}
