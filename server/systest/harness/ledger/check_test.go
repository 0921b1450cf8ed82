package ledger

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The checker detects every kind of violation.
func TestChecker(t *testing.T) {
	for _, tc := range []struct {
		name    string
		numbers []int // record numbers by offset; -1 for a foreign record
		acked   []int64
		want    Verdict
	}{
		{"complete", []int{0, 1, 2}, []int64{0, 1, 2}, Verdict{Read: 3, Acked: 3}},
		{"unacknowledged records may be present", []int{0, 1, 2}, []int64{0, -1, -1}, Verdict{Read: 3, Acked: 1}},
		{"unacknowledged records may be missing", []int{0}, []int64{0, -1}, Verdict{Read: 1, Acked: 1}},
		{"tail lost", []int{0}, []int64{0, 1, 2}, Verdict{Read: 1, Acked: 3, Lost: 2}},
		{"all lost", nil, []int64{0}, Verdict{Acked: 1, Lost: 1}},
		{"gap", []int{0, 2}, []int64{0, 1, 2}, Verdict{Read: 2, Acked: 3, Lost: 1, Moved: 1, Reordered: 1}},
		{"gap in unacknowledged records", []int{0, 2}, []int64{0, -1, -1}, Verdict{Read: 2, Acked: 1, Reordered: 1}},
		{"twice", []int{0, 1, 1}, []int64{0, 1}, Verdict{Read: 3, Acked: 2, Duplicated: 1}},
		{"late duplicate", []int{0, 1, 2, 0}, []int64{0, 1, 2}, Verdict{Read: 4, Acked: 3, Duplicated: 1}},
		{"reordered", []int{1, 0}, []int64{1, 0}, Verdict{Read: 2, Acked: 2, Reordered: 2}},
		{"elsewhere", []int{0, 1}, []int64{0, 7}, Verdict{Read: 2, Acked: 2, Moved: 1}},
		{"foreign", []int{0, -1}, []int64{0}, Verdict{Read: 2, Acked: 1, Foreign: 1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := &Ledger{Config: Config{Partitions: 1, Clients: 1, Filler: 40}}
			c := newChecker(l)
			c.acked[0] = [][]int64{tc.acked}
			for offset, n := range tc.numbers {
				v := []byte("0/0/1x")
				if n >= 0 {
					v = l.value(0, 0, n)
				}
				c.record(&kgo.Record{Offset: int64(offset), Value: v})
			}
			c.countLost()
			got := c.verdict
			if got.OK() != (got == Verdict{Read: got.Read, Acked: got.Acked}) {
				t.Errorf("OK() = %t for %s", got.OK(), &got)
			}
			got.First = ""
			if got != tc.want {
				t.Errorf("got %s, want %s", &got, &tc.want)
			}
		})
	}
}
