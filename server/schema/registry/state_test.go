package registry

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

// testLog holds a key and a value for each offset. Compaction leaves a nil key.
type testLog [][2][]byte

// compact keeps the last record of each key below end, and drops the tombstones below horizon.
func (l testLog) compact(end, horizon int) {
	seen := map[string]bool{}
	for i := end - 1; i >= 0; i-- {
		key := string(l[i][0])
		if seen[key] || l[i][1] == nil && i < horizon {
			l[i][0] = nil
		}
		seen[key] = true
	}
}

func (l testLog) read(t *testing.T, s *state) map[string]string {
	for ; s.next < int64(len(l)); s.next++ {
		if r := l[s.next]; r[0] != nil {
			if _, err := s.apply(s.next, r[0], r[1]); err != nil {
				t.Fatal(err)
			}
		}
	}
	modes := map[string]string{}
	for name, sub := range s.subjects.all {
		modes[name] = sub.Mode
	}
	return modes
}

// Stale writers, restarts and compaction interleave. Every reader sees exactly the writes made from the latest state,
// and the log stays small.
func TestState_LosingWritesHaveNoEffect(t *testing.T) {
	for seed := range uint64(30) {
		r, want := rand.New(rand.NewPCG(seed, 0)), map[string]string{}
		var log testLog
		emit := func(key, value []byte) { log = append(log, [2][]byte{key, value}) }
		brokers := []*state{newState(), newState(), newState()}
		for step := range 200 {
			s := brokers[r.IntN(3)]
			if r.IntN(20) == 0 {
				*s = *newState()
			}
			if r.IntN(3) > 0 {
				if got := log.read(t, s); !maps.Equal(got, want) {
					t.Fatalf("seed %d, step %d: read %v, want %v", seed, step, got, want)
				}
			}
			name, mode := fmt.Sprint(r.IntN(3)), []string{"", fmt.Sprint(step)}[r.IntN(2)]
			if s.next == int64(len(log)) {
				want[name] = mode
				if mode == "" {
					delete(want, name)
				}
			}
			s.encode([]change{putSubject(name, subject{Mode: mode})}, fmt.Sprint(step), emit)
			log.compact(max(len(log)-r.IntN(10), 0), int(min(brokers[0].next, brokers[1].next, brokers[2].next)))
		}
		log.read(t, brokers[0])
		brokers[0].encode(nil, "", emit)
		log.compact(len(log), len(log))
		if s := newState(); !maps.Equal(log.read(t, s), want) || len(s.garbage) > 0 {
			t.Fatalf("seed %d: after compaction, %v and %d obsolete records remain", seed, s.subjects, len(s.garbage))
		}
	}
}
