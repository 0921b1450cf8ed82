//go:build mutants

package journal

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// twoFrames submits two frames with one payload each and completes the operations listed in done.
func twoFrames(t *testing.T, done ...int) *fixture {
	b := newFixture(t, smallConfig())
	b.finishAll()
	for range 2 {
		b.j.Stage(Entry{Kind: EntryAppend}, []byte("payload"))
		b.endTurn()
	}
	for _, i := range done {
		b.finish(i, event.StatusOK)
	}
	return b
}

// corruptAndValidate flips a payload bit in frame 1 or 2 and validates the journal.
func (b *fixture) corruptAndValidate(frame int, super Superblock) *Recovery {
	data := b.disk.files[0].data
	data[(2*frame-1)*event.BlockSize] ^= 1
	return Layout{}.Validate(super, 0, []ChunkImage{{Number: 0, Data: data}})
}

// Each property holds normally, and fails in a minimal scenario when its mutant is enabled.
func TestMutants_BreakTheirProperties(t *testing.T) {
	sealed := testSuper
	sealed.Durable = 3
	tests := []struct {
		bug   mutant.ID
		holds func() bool
	}{
		{mutant.AckBeforeFlush, func() bool { return twoFrames(t).j.Durable() == 1 }},
		{mutant.AckOutOfOrder, func() bool { return twoFrames(t, 1).j.Durable() == 1 }},
		{mutant.NewestFramesOverwritten, func() bool { return chunkAfterErasureBegan(t) == 0 }},
		{mutant.TornTailAccepted, func() bool {
			return len(twoFrames(t, 0, 0).corruptAndValidate(2, testSuper).Frames) == 1
		}},
		{mutant.DiscardBelowDurable, func() bool {
			r := twoFrames(t, 0, 0).corruptAndValidate(1, sealed)
			return len(r.Frames) == 2 && len(r.Damage) == 1
		}},
	}
	defer mutant.Enable(mutant.None)
	for _, tt := range tests {
		mutant.Enable(mutant.None)
		if !tt.holds() {
			t.Errorf("%v: property fails with the mutant disabled", tt.bug)
		}
		mutant.Enable(tt.bug)
		if tt.holds() {
			t.Errorf("%v: mutant survived", tt.bug)
		}
	}
}
