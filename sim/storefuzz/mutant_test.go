//go:build mutants

package storefuzz

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	const seeds = 2000
	m := newMemory()
	for _, id := range []mutant.ID{
		mutant.AckBeforeFlush, mutant.AckOutOfOrder, mutant.ReuseEarly, mutant.TornTailAccepted,
		mutant.TornFrameReturns, mutant.CountVolatile, mutant.RewriteUnjournaled, mutant.ReplayTwice, mutant.TrimEarly,
		mutant.AckBeforeDirect, mutant.DirectRewrites, mutant.IndexSurvivesTruncation, mutant.IndexOfUnflushed,
		mutant.OldGeneration, mutant.CheckpointCapturedLate, mutant.FrameOvertakesZeros, mutant.JournalNeverErased,
		mutant.TrimKeepsChunks, mutant.CompactRemovesEarly, mutant.LostAtRoll, mutant.TruncationUnjournaled,
		mutant.DirectHeadUnjournaled, mutant.ScrubNeverRests, mutant.MirrorUnwritten,
	} {
		mutant.Enable(id)
		seed, text := uint64(0), ""
		for seed < seeds && text == "" {
			seed++
			text = runSeed(seed, m, map[string]int{})
		}
		if text == "" {
			t.Errorf("%s has survived %d seeds", id, seeds)
		}
		t.Logf("%s: seed %d: %.100q", id, seed, text)
	}
}
