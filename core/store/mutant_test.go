//go:build mutants

package store

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// panicTB turns Fatalf into a panic that captureFailure recovers.
type panicTB struct{ testing.TB }

type fatalPanic string

func (q panicTB) Fatalf(format string, args ...any) { panic(fatalPanic(fmt.Sprintf(format, args...))) }
func (q panicTB) Helper()                           {}
func (q panicTB) Logf(string, ...any)               {}

// captureFailure runs test and returns its failure, or "".
func captureFailure(test func()) (reason string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case fatalPanic:
			reason = string(r)
		case invariant.Violation:
			reason = r.Text
		case runtime.Error: // a mutant can reach otherwise impossible states
			reason = r.Error()
		default:
			panic(r)
		}
	}()
	test()
	return ""
}

// Random crashes rarely hit the window before a proof, so this test crashes at every step.
func TestMutant_CutBeforeProvenIsKilled(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.TruncateBeforeProven)
	reason := ""
	for _, removal := range removalScenarios() {
		for steps := 0; steps < 60 && reason == ""; steps++ {
			reason = captureFailure(func() { crashDuringRemoval(panicTB{t}, removal, steps, false) })
		}
	}
	if reason == "" {
		t.Error("the mutant survived at run time")
	}
	if captureFailure(func() { crashAfterCreatingMissingSegment(panicTB{t}) }) == "" {
		t.Error("the mutant survived in recovery")
	}
}

// A stale index file is detected once the batches that it covers have been replaced.
func TestMutant_IndexOutlivesCutIsKilled(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.IndexSurvivesTruncation)
	for _, power := range []bool{false, true} {
		reason, steps := "", 0
		for ; steps < 200 && reason == ""; steps++ {
			reason = captureFailure(func() { crashWhileReplaced(panicTB{t}, steps, power) })
		}
		if reason == "" {
			t.Errorf("power loss %t: the mutant survived", power)
		}
		t.Logf("power loss %t, %d steps: %.200s", power, steps-1, reason)
	}
}

func TestMutant_PatchUnprovenIsFoundByAnotherLog(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.PatchUnproven)
	if reason := captureFailure(func() {
		if err := patchFromOtherLog(newScrubWorld(panicTB{t}, segmentFaults()["zeros"])); err != nil {
			panic(fatalPanic(err.Error()))
		}
	}); reason == "" {
		t.Error("the mutant survived")
	}
}

func TestMutants_UnverifiedMoveIsFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.MoveUnverified)
	var err error
	if reason := captureFailure(func() { err = moveWithBadReads(panicTB{t}) }); reason == "" && err == nil {
		t.Error("a move that copied wrong bytes went unnoticed")
	}
}

func TestMutants_UnerasedChunksAreFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, id := range []mutant.ID{mutant.TrimKeepsChunks, mutant.RemovalInRingForgotten, mutant.SplitForgetsRemoval} {
		mutant.Enable(id)
		if eraseRetained(t, false) == nil {
			t.Errorf("%s went unnoticed", id)
		}
	}
	mutant.Enable(mutant.LeftoversRetained)
	if retainOldChunks(t) == nil {
		t.Errorf("%s went unnoticed", mutant.LeftoversRetained)
	}
}

func TestMutants_OfRetentionAndReplaysAreFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for id, check := range map[mutant.ID]func(testing.TB) error{
		mutant.ReplacementForgetsFrames: eraseAfterReplacement,
		mutant.PreallocationKept:        checkCostAfterLargeBatches,
		mutant.RetainsOnIdleDisk:        checkRetainsOnlyUnderBacklog,
		mutant.ScanFillsCache:           checkScansKeepLittle,
		mutant.SkipPassesLimit:          checkCachedReadsKeepLimits,
		mutant.WindowsConfused:          checkSharedReplay,
		mutant.RetryUsesWindow:          checkBadWindows,
	} {
		mutant.Enable(id)
		if check(t) == nil {
			t.Errorf("%s went unnoticed", id)
		}
	}
}

func TestMutants_KeptSparesAreFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.StaleBytesKept)
	if eraseReused(t) == nil {
		t.Errorf("%s went unnoticed", mutant.StaleBytesKept)
	}
	mutant.Enable(mutant.SparesKeptWhenFull)
	if fillWithSpares(t) == nil {
		t.Errorf("%s went unnoticed", mutant.SparesKeptWhenFull)
	}
}

func TestMutant_PreallocationOnAFullDiskIsFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.PreallocatesWhenFull)
	if trimOnFullDisk(t) == nil {
		t.Errorf("%s went unnoticed", mutant.PreallocatesWhenFull)
	}
}

func TestMutants_MisuseOfScarceSpaceIsFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for m, check := range map[mutant.ID]func(testing.TB) error{
		mutant.PreallocationUnbounded:   checkPreallocationIsBounded,
		mutant.PreallocationNotReleased: checkPreallocationIsReleased,
		mutant.UnwrittenExceedsReserve:  checkRecoveryFits,
		mutant.JournalGrowthUncounted:   checkRecoveryFitsPaddedFrames,
		mutant.EssentialTakesReserve:    checkEssentialAppendsAreBounded,
		mutant.FullPerShard:             checkReserveIsShared,
		mutant.NewJournalWaitsAlone:     checkNewJournalAsksForSpace,
		mutant.SmallJournalNotFreed:     checkSmallJournalIsFreed,
		mutant.EssentialNeverWaits:      checkEssentialAppendsAwaitTheJournal,
	} {
		mutant.Enable(m)
		if check(t) == nil {
			t.Errorf("%s went unnoticed", m)
		}
	}
}

func TestMutants_UnprotectedRewritesAreFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for id, check := range map[mutant.ID]func(testing.TB){
		mutant.UnreadableImageKept:  tearBelowUnreadableCheckpoint,
		mutant.UnpublishedImageUsed: tearNextCheckpoint,
		mutant.CutWriteNotAwaited:   tearTruncatedWrite,
	} {
		mutant.Enable(id)
		reason := captureFailure(func() { check(panicTB{t}) })
		if reason == "" {
			t.Errorf("%s went unnoticed", id)
		}
		t.Logf("%s: %.200s", id, reason)
	}
}

func TestMutants_UnsavedIdleStateIsFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.IdleHighWaterUnwritten)
	if keepsIdleHighWater(t) {
		t.Errorf("%s went unnoticed", mutant.IdleHighWaterUnwritten)
	}
	mutant.Enable(mutant.IdleBoundUnsaved)
	if openWithoutLastWrite(t) == Refused {
		t.Errorf("%s went unnoticed", mutant.IdleBoundUnsaved)
	}
}

func TestMutants_AreFoundByTheFuzzer(t *testing.T) {
	defer mutant.Enable(mutant.None)
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	const seeds = 2000
	for _, id := range []mutant.ID{
		mutant.AckBeforeFlush, mutant.AckOutOfOrder, mutant.ReuseEarly, mutant.TornTailAccepted,
		mutant.TornFrameReturns, mutant.CountVolatile, mutant.RewriteUnjournaled, mutant.ReplayTwice, mutant.TrimEarly,
		mutant.AckBeforeDirect, mutant.DirectRewrites, mutant.IndexSurvivesTruncation, mutant.IndexOfUnflushed,
		mutant.OldGeneration, mutant.CheckpointCapturedLate, mutant.FrameOvertakesZeros, mutant.JournalNeverErased,
		mutant.TrimKeepsChunks, mutant.CompactRemovesEarly, mutant.LostAtRoll, mutant.TruncationUnjournaled,
		mutant.DirectHeadUnjournaled, mutant.ScrubNeverRests, mutant.MirrorUnwritten,
	} {
		mutant.Enable(id)
		seed, reason := int64(0), ""
		for seed < seeds && reason == "" {
			seed++
			reason = captureFailure(func() { runFuzzer(panicTB{t}, seed) })
		}
		if reason == "" {
			t.Errorf("%s has survived %d seeds", id, seeds)
		}
		t.Logf("%s: seed %d: %.100q", id, seed, reason)
	}
}

// S-31 finds a recovery that overwrites its input. Without that assertion too, the test finds the loss.
func TestMutants_OverwrittenInputIsFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for id, want := range map[mutant.ID]string{
		mutant.InputOverwritten: "S-31", mutant.InputUnprotected: "after crash",
		mutant.CopiedSegmentRemoved: "after crash",
	} {
		mutant.Enable(id)
		var count interruptions
		reason := ""
		for seed := int64(0); seed < 100 && reason == ""; seed++ {
			reason = captureFailure(func() { count.runWorld(panicTB{t}, seed) })
		}
		if !strings.Contains(reason, want) {
			t.Errorf("%s: got the failure %q, want one with %q", id, reason, want)
		}
		t.Logf("%s: world %d: %.200s", id, count.worlds-1, reason)
	}
}
