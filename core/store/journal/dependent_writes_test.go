package journal

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// stageDirect stages n direct entries, each with a dependent write, and ends the turn.
func (b *fixture) stageDirect(n int) (seq uint64) {
	for range n {
		seq, _, _ = b.j.Stage(Entry{Kind: EntryDirect}, []byte("descriptor"))
		b.j.AddDependentWrite(seq)
	}
	b.endTurn()
	return seq
}

func (b *fixture) completeDependent(seq uint64) {
	b.j.CompleteDependentWrite(seq, 0, &b.out)
	b.disk.take(&b.out)
}

// A frame, and those after it, become durable only after its own write and all dependent writes, in any order.
func TestDependentWrites_FrameWaitsForAll(t *testing.T) {
	for _, order := range []string{"w11", "1w1", "11w"} {
		b := newFixture(t, smallConfig())
		b.finishAll()
		seq := b.stageDirect(2)
		b.j.Stage(Entry{Kind: EntryAppend}, []byte("behind"))
		b.endTurn()
		b.finish(1, event.StatusOK)
		for _, step := range order {
			if b.j.Durable() != seq {
				t.Fatalf("%s: durable bound advanced to %d before step %c", order, b.j.Durable(), step)
			}
			if step == 'w' {
				b.finish(0, event.StatusOK)
			} else {
				b.completeDependent(seq)
			}
		}
		if b.j.Durable() != seq+2 {
			t.Errorf("%s: got durable bound %d, want %d", order, b.j.Durable(), seq+2)
		}
	}
}

// A dependent write may complete before its frame is submitted. A frame that waits for one still counts as in flight.
func TestDependentWrites_MayCompleteBeforeSubmit(t *testing.T) {
	cfg := smallConfig()
	cfg.InFlight, cfg.Writing = 1, 1
	b := newFixture(t, cfg)
	b.finishAll()
	first := b.stageDirect(1)
	second := b.stageDirect(1)
	if b.j.Submitted() != second {
		t.Fatalf("got submitted bound %d, want %d", b.j.Submitted(), second)
	}
	b.completeDependent(second)
	b.finish(0, event.StatusOK)
	b.endTurn()
	if b.j.Submitted() != second || b.j.Durable() != first {
		t.Fatalf("submitted %d, durable %d while frame %d waits", b.j.Submitted(), b.j.Durable(), first)
	}
	b.completeDependent(first)
	b.endTurn()
	if b.j.Submitted() != second+1 || b.j.Durable() != second {
		t.Fatalf("submitted %d, durable %d", b.j.Submitted(), b.j.Durable())
	}
	b.finishAll()
	if b.j.Durable() != second+1 {
		t.Fatalf("frame %d is not durable, although its dependent write completed before submission", second)
	}
}

// Proven advances when the frame that records the bound is durable, not when it is submitted.
func TestProven_AdvancesWithDurableFrames(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	for want := range uint64(3) {
		b.j.Stage(Entry{Kind: EntryAppend}, []byte("x"))
		b.endTurn()
		if b.j.Proven() != max(want, 1) {
			t.Errorf("in flight: proven below %d, want %d", b.j.Proven(), max(want, 1))
		}
		b.finishAll()
		if b.j.Durable() != want+2 || b.j.Proven() != want+1 {
			t.Errorf("durable below %d, proven below %d, want %d and %d", b.j.Durable(), b.j.Proven(), want+2, want+1)
		}
	}
}

// The D that recovery computes equals Proven.
func TestProven_MatchesRecovery(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	for range 4 {
		b.j.Stage(Entry{Kind: EntryAppend}, []byte("x"))
		b.endTurn()
		b.finishAll()
		r := Layout{}.Validate(testSuper, 0, []ChunkImage{{Number: 0, Data: b.disk.files[0].data}})
		if r.Durable != b.j.Proven() {
			t.Errorf("recovery found D = %d, want Proven = %d", r.Durable, b.j.Proven())
		}
	}
}

func TestDependentWrites_Invariants(t *testing.T) {
	for name, work := range map[string]func(b *fixture, seq uint64){
		"frame has none":          func(b *fixture, _ uint64) { b.j.CompleteDependentWrite(1, 0, &b.out) },
		"completed twice":         func(b *fixture, seq uint64) { b.completeDependent(seq); b.completeDependent(seq) },
		"nothing staged":          func(b *fixture, _ uint64) { b.j.AddDependentWrite(b.j.Open()) },
		"added to a closed frame": func(b *fixture, seq uint64) { b.j.AddDependentWrite(seq) },
	} {
		b := newFixture(t, smallConfig())
		b.finishAll()
		b.j.Stage(Entry{Kind: EntryRoll})
		b.endTurn()
		seq := b.stageDirect(1)
		if text := violated(func() { work(b, seq) }); !strings.HasPrefix(text, "J-9") {
			t.Errorf("%s: %q", name, text)
		}
	}
}
