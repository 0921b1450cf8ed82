package registry

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/fair"
)

// Each state is built from the log alone, as on another broker or after a restart.
func TestCapacity_ShareSurvivesRestart(t *testing.T) {
	const limit = 100_000
	var log [][2][]byte
	load := func() *state {
		s := newState()
		for offset, r := range log {
			if _, err := s.apply(int64(offset), r[0], r[1]); err != nil {
				t.Fatal(err)
			}
		}
		s.next = int64(len(log))
		return s
	}
	fill := func(share fair.Share, principal string) int64 {
		for {
			s := load()
			changes := []change{putSubject(fmt.Sprint(len(log)), subject{Mode: strings.Repeat("x", 2000)})}
			if shortage, err := s.shortage(share, principal, limit, changes); err != nil || shortage.Count > 0 {
				return shortage.Held
			}
			write := fmt.Sprint("p-", len(log), writerSeparator, writerDigest(principal))
			emit := func(key, value []byte) { log = append(log, [2][]byte{key, value}) }
			if err := s.encode(changes, write, emit); err != nil {
				t.Fatal(err)
			}
		}
	}
	if a, b := fill(75, "User:a"), fill(75, "User:b"); a < 72_000 || a > 75_200 || b < 16_000 || b > 21_000 {
		t.Errorf("the principals hold %d and %d of %d bytes, want about 75%% and 19%%", a, b, limit)
	}
	fill(fair.Whole, "User:a")
	if used := load().bytes; used < limit {
		t.Errorf("without a share, a principal is refused at %d of %d bytes", used, limit)
	}
}
