package canary

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestChecker(t *testing.T) {
	for _, tc := range []struct {
		name   string
		acks   []int64 // the offset of each write, or -1 without an acknowledgment
		log    string  // SEQUENCE@OFFSET
		start  int64
		age    time.Duration
		forget int // acknowledgments that have left the window
		want   string
	}{
		{name: "intact", acks: []int64{0, 1, 5}, log: "1@0 2@1 3@5"},
		{name: "failed write is absent", acks: []int64{0, -1, 1}, log: "1@0 3@1"},
		{name: "failed write lands late", acks: []int64{-1, 0, 2}, log: "2@0 1@1 3@2"},
		{name: "gap", acks: []int64{0, 1, 2}, log: "1@0 3@2", want: "lost"},
		{name: "truncated", acks: []int64{0, 1, 2, 1}, log: "1@0 4@1", want: "lost lost"},
		{name: "latest is missing", acks: []int64{0, 1}, log: "1@0", want: "lost"},
		{name: "deleted early", acks: []int64{0, 1}, log: "2@1", start: 1, want: "lost"},
		{name: "expired", acks: []int64{0, 1}, log: "2@1", start: 1, age: retention},
		{name: "old and truncated", acks: []int64{0, 1, 1}, log: "1@0 3@1", age: retention, want: "lost"},
		{name: "retried", acks: []int64{0, 2}, log: "1@0 2@1 2@2", want: "duplicated"},
		{name: "failed write twice", acks: []int64{0, -1, 3}, log: "1@0 2@1 2@2 3@3", want: "duplicated"},
		{name: "old record again", acks: []int64{0, 1, 3}, forget: 1, log: "2@1 1@2 3@3", want: "duplicated"},
		{name: "swapped", acks: []int64{0, 1, 2}, log: "2@0 1@1 3@2", want: "reordered reordered"},
		{name: "acknowledged out of order", acks: []int64{1, 0, 2}, log: "2@0 1@1 3@2", want: "reordered"},
		{name: "changed", acks: []int64{0, 1}, log: "0@0 2@1", want: "corrupted"},
		{name: "never written", acks: []int64{0, 2}, log: "1@0 9@1 2@2", want: "corrupted"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, now := newChecker(), time.Now()
			for _, offset := range tc.acks {
				c.nextValue()
				if offset < 0 {
					c.failed()
				} else {
					c.acknowledged(offset, now)
				}
			}
			c.window = c.window[tc.forget:]
			var log []stored
			for _, text := range strings.Fields(tc.log) {
				var s stored
				fmt.Sscanf(text, "%d@%d", &s.sequence, &s.offset)
				log = append(log, s)
			}
			var kinds []string
			for _, v := range c.check(log, tc.start, now.Add(tc.age)) {
				kinds = append(kinds, v.kind)
			}
			if got := strings.Join(kinds, " "); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
			if tc.want != "" && len(c.window) > 0 {
				t.Errorf("the window %v would report the violation again", c.window)
			}
		})
	}
}

func TestChecker_Values(t *testing.T) {
	c := newChecker()
	for i := range 3 * windowRecords {
		value := c.nextValue()
		c.acknowledged(int64(i), time.Now())
		if s, ours := c.decode(7, value); !ours || s != (stored{uint64(i + 1), 7}) {
			t.Fatalf("%q decodes as %v, %t", value, s, ours)
		}
		if _, ours := newChecker().decode(7, value); ours {
			t.Fatalf("another checker takes %q for its own", value)
		}
		value[len(c.prefix)] ^= 1
		if s, _ := c.decode(7, value); s.sequence != 0 {
			t.Fatalf("the damaged value %q decodes as %v", value, s)
		}
	}
	if from, latest := c.offsets(); from != 2*windowRecords || latest != 3*windowRecords-1 {
		t.Errorf("the window has the offsets %d to %d", from, latest)
	}
}
