package quorum

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

func members() *rapid.Generator[[]Member] {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Member {
		return Member{
			Node:      event.NodeID(rapid.IntRange(0, 9).Draw(t, "node")),
			Committed: rapid.Bool().Draw(t, "committed"),
			Proposed:  rapid.Bool().Draw(t, "proposed"),
			Flushed:   rapid.Int64Range(-1, 6).Draw(t, "flushed"),
		}
	}), 0, 7)
}

// naiveHW is the reference implementation. It tests every offset against the definition.
func naiveHW(ms []Member, m int) (int64, bool) {
	committed := 0
	for _, v := range ms {
		if v.Committed {
			committed++
		}
	}
	if committed < max(m, 1) {
		return -1, false
	}
	hw := int64(-1)
	for at := int64(0); at <= 6; at++ {
		all := true
		for _, v := range ms {
			all = all && (!v.Committed && !v.Proposed || v.Flushed >= at)
		}
		if all {
			hw = at
		}
	}
	return hw, hw >= 0
}

func TestHighWatermark_EqualsTryingEveryOffset(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ms := members().Draw(t, "members")
		m := rapid.IntRange(0, 4).Draw(t, "m")
		got, ok := HighWatermark(ms, m)
		want, wantOK := naiveHW(ms, m)
		if got != want || ok != wantOK {
			t.Fatalf("got %d %v, want %d %v for %+v and min ISR %d", got, ok, want, wantOK, ms, m)
		}
	})
}

// Neither adding a proposed member nor raising the minimum ISR size can raise the high watermark.
func TestHighWatermark_IsMonotone(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ms := members().Draw(t, "members")
		m := rapid.IntRange(1, 4).Draw(t, "m")
		hw, ok := HighWatermark(ms, m)
		more := append(slices.Clone(ms), Member{Proposed: true, Flushed: rapid.Int64Range(-1, 6).Draw(t, "end")})
		if hw2, ok2 := HighWatermark(more, m); ok2 && (!ok && hasCommitted(ms) || ok && hw2 > hw) {
			t.Fatalf("a proposed member moved the high watermark from %d to %d", hw, hw2)
		}
		if hw2, ok2 := HighWatermark(ms, m+1); ok2 && (!ok || hw2 != hw) {
			t.Fatalf("a larger m moved the high watermark from %d to %d", hw, hw2)
		}
	})
}

func hasCommitted(ms []Member) bool {
	return slices.ContainsFunc(ms, func(m Member) bool { return m.Committed })
}

func TestMinISR(t *testing.T) {
	for _, c := range []struct{ configured, replicas, want int }{
		{1, 1, 1}, {2, 3, 2}, {2, 1, 1}, {5, 3, 3}, {0, 3, 1}, {-1, 3, 1}, {2, 0, 1},
	} {
		if got := MinISR(c.configured, c.replicas); got != c.want {
			t.Errorf("MinISR(%d, %d) = %d, want %d", c.configured, c.replicas, got, c.want)
		}
	}
}

// The reference implementation sorts the indexes and picks the one at the majority position.
func TestCommitted_EqualsSorting(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		reached := rapid.SliceOfN(rapid.Int64Range(0, 9), 0, 9).Draw(t, "reached")
		want := int64(-1)
		if n := len(reached); n > 0 {
			sorted := slices.Sorted(slices.Values(reached))
			want = sorted[n-Majority(n)]
		}
		if got := Committed(reached); got != want {
			t.Fatalf("%v: %d, want %d", reached, got, want)
		}
	})
}

func TestMajority_AnyTwoIntersect(t *testing.T) {
	for n := 1; n < 10; n++ {
		if m := Majority(n); 2*m <= n || 2*(m-1) > n {
			t.Errorf("majority of %d is %d", n, m)
		}
	}
}

func TestArithmetic_DoesNotAllocate(t *testing.T) {
	ms := []Member{{Committed: true, Flushed: 3}, {Committed: true, Flushed: 2}, {Proposed: true, Flushed: 9}}
	reached := []int64{4, 9, 2, 7, 7}
	if n := testing.AllocsPerRun(50, func() {
		HighWatermark(ms, 2)
		Committed(reached)
	}); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}

func TestHighWatermark_Examples(t *testing.T) {
	const yes, no = true, false
	for _, c := range []struct {
		name    string
		m       int
		members []Member
		want    int64 // -1 for none
	}{
		{"one node", 1, []Member{{1, yes, no, 17}}, 17},
		{"the slowest in-sync member decides", 2, []Member{{1, yes, no, 17}, {2, yes, no, 12}, {3, yes, no, 19}}, 12},
		{"a lagging replica does not count", 2, []Member{{1, yes, no, 17}, {2, yes, no, 12}, {3, no, no, 4}}, 12},
		{"a proposed member counts already", 2, []Member{{1, yes, no, 17}, {2, yes, no, 12}, {3, no, yes, 11}}, 11},
		{"a member that is proposed to leave still counts", 1, []Member{{1, yes, yes, 17}, {2, yes, no, 3}}, 3},
		{"too few committed members", 2, []Member{{1, yes, no, 17}, {2, no, yes, 17}, {3, no, no, 17}}, -1},
		{"a member with unknown progress", 2, []Member{{1, yes, no, 17}, {2, yes, no, 12}, {3, yes, no, Unknown}}, -1},
		{"an empty log", 1, []Member{{1, yes, no, 0}, {2, yes, no, 0}}, 0},
		{"large offsets", 2, []Member{{1, yes, no, 1_000_017}, {2, yes, no, 1_000_012}, {3, yes, no, 2_000_000}},
			1_000_012},
	} {
		if got, ok := HighWatermark(c.members, c.m); ok != (c.want >= 0) || ok && got != c.want {
			t.Errorf("%s: got %d %v, want %d", c.name, got, ok, c.want)
		}
	}
}
