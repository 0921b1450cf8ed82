package registry

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/server/schema"
)

// committed returns a copy of s with changes.
func committed(s *state, writer string, changes ...change) *state {
	next := s.clone()
	err := s.encode(changes, "w"+writerSeparator+writer, func(key, value []byte) {
		if _, err := next.apply(next.next, key, value); err != nil {
			panic(err)
		}
		next.next++
	})
	if err != nil {
		panic(err)
	}
	return next
}

// Every state, also one that has since been copied and changed, answers as a search of its entries does.
func TestState_IndexesAgreeWithASearch(t *testing.T) {
	contexts, small := rapid.SampledFrom([]string{"", ":.c:"}), rapid.IntRange(1, 3)
	rapid.Check(t, func(t *rapid.T) {
		states := []*state{newState()}
		for range rapid.IntRange(1, 40).Draw(t, "changes") {
			context, n := contexts.Draw(t, "context"), func() int { return small.Draw(t, "n") }
			c := change{schemaEntry(context, int32(n())), storedSchema{
				GUID: schema.GUID{byte(n())}, FormerGUIDs: []schema.GUID{{byte(n())}},
				Definition: schema.Definition{References: []schema.Reference{{Subject: "1", Version: n()}}},
			}}
			if n() == 1 {
				c = putSubject(fmt.Sprint(context, n()), subject{
					Versions: []version{{1, int32(n()), n() == 1}, {2, int32(n()), false}, {3, 1, false}}[n()-1:],
				})
			}
			if n() == 1 {
				c.value = nil
			}
			states = append(states, committed(states[len(states)-1], fmt.Sprint(n()), c))
		}
		for _, s := range states {
			checkIndexes(t, s)
		}
	})
}

func checkIndexes(t *rapid.T, s *state) {
	for n := 1; n <= 3; n++ {
		var named, referrers []*storedSchema
		for e, stored := range s.schemas.all {
			if guid := (schema.GUID{byte(n)}); stored.GUID == guid || stored.FormerGUIDs[0] == guid {
				named = append(named, stored)
			}
			if e.Context == "" && stored.References[0].Version == n {
				referrers = append(referrers, stored)
			}
		}
		var held int64
		for _, at := range s.live.all {
			if at.writer == fmt.Sprint(n) {
				held += at.size
			}
		}
		if !slices.Equal(s.find(guidTerm(schema.GUID{byte(n)})), named) ||
			!slices.Equal(s.find(referenceTerm("1", n)), referrers) || s.bytesBy[fmt.Sprint(n)] != held {
			t.Fatalf("at offset %d, the GUID, the version or the writer %d has other entries", s.next, n)
		}
	}
	for e, stored := range s.schemas.all {
		var want []use
		for name, sub := range s.subjects.all {
			first := len(want)
			for _, v := range sub.Versions {
				if s.schemaOf(name, v) == stored {
					want = append(want, use{name, v})
				}
			}
			if got := s.usesUnder(name, stored); !slices.Equal(got, want[first:]) {
				t.Fatalf("uses of %v under %s: got %v, want %v", e, name, got, want[first:])
			}
		}
		if got := slices.Collect(s.uses(stored)); !slices.Equal(got, want) {
			t.Fatalf("uses of %v: got %v, want %v", e, got, want)
		}
	}
}

// BenchmarkRegister adds a schema under a new subject, without the request and the log.
func BenchmarkRegister(b *testing.B) {
	for _, size := range []int{100, 10_000} {
		b.Run(fmt.Sprint("schemas=", size), func(b *testing.B) {
			register := func(s *state, i int) *state {
				a := addition{Version: schema.Version{Subject: fmt.Sprint(i), Number: 1}, st: s}
				a.Text = fmt.Sprintf(`{"type":"fixed","name":"F%d","size":1}`, i)
				a.compiled, _ = schema.Compile(a.Definition, nil)
				a.identify()
				_, changes, _ := a.changes()
				return committed(s, "", changes...)
			}
			s := newState()
			for i := range size {
				s = register(s, i)
			}
			for b.Loop() {
				register(s, size)
			}
		})
	}
}
