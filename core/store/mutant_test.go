//go:build mutants

package store

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// quitter turns the end of a test into a panic that the caller takes.
type panicTB struct{ testing.TB }

type fatalPanic string

func (q panicTB) Fatalf(format string, args ...any) { panic(fatalPanic(fmt.Sprintf(format, args...))) }
func (q panicTB) Helper()                           {}
func (q panicTB) Logf(string, ...any)               {}

// killed runs one seed and reports how it failed.
func seedFailure(t *testing.T, seed int64) string {
	return captureFailure(func() { runCrashSeed(panicTB{t}, seed, 8) })
}

// failure runs a test and reports how it failed.
func captureFailure(test func()) (reason string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case fatalPanic:
			reason = string(r)
		case invariant.Violation:
			reason = r.Text
		case runtime.Error: // the bug has led it where nobody else comes to
			reason = r.Error()
		default:
			panic(r)
		}
	}()
	test()
	return ""
}

func TestMutants_AreFoundByCrashes(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, c := range []mutant.ID{
		mutant.AckBeforeFlush, mutant.AckOutOfOrder, mutant.ReuseEarly,
		mutant.TornTailAccepted, mutant.TornFrameReturns, mutant.CountVolatile,
		mutant.RewriteUnjournaled, mutant.ReplayTwice, mutant.TrimEarly, mutant.AckBeforeDirect,
		mutant.DirectRewrites, mutant.IndexOutlivesCut, mutant.IndexOfUnflushed,
		mutant.OldGeneration, mutant.ImageOfLater,
	} {
		mutant.Enable(c)
		seed, reason := int64(0), ""
		for ; seed < 400 && reason == ""; seed++ {
			reason = seedFailure(t, seed)
		}
		if reason == "" {
			t.Errorf("%v: not found in %d seeds", c, seed)
			continue
		}
		t.Logf("%v: seed %d: %.200s", c, seed-1, reason)
	}
}

// Whoever destroys bytes before the proof is found by the walks that crash at each step of it; by chance, too seldom.
func TestMutant_CutBeforeProvenIsKilled(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.CutBeforeProven)
	for _, recovering := range []bool{false, true} {
		reason := ""
		for _, behind := range removalScenarios() {
			for steps := 0; steps < 60 && reason == ""; steps++ {
				reason = captureFailure(func() { crashDuringRemoval(panicTB{t}, behind, steps, recovering) })
			}
		}
		if reason == "" {
			t.Errorf("recovering %t: not found", recovering)
		}
		t.Logf("recovering %t: %.200s", recovering, reason)
	}
}

// An index file from before a truncation is found by the walk that replaces the batches it speaks of.
func TestMutant_IndexOutlivesCutIsKilled(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.IndexOutlivesCut)
	for _, power := range []bool{false, true} {
		reason, steps := "", 0
		for ; steps < 200 && reason == ""; steps++ {
			reason = captureFailure(func() { crashWhileReplaced(panicTB{t}, steps, power) })
		}
		if reason == "" {
			t.Errorf("power cut %t: not found", power)
		}
		t.Logf("power cut %t, %d steps: %.200s", power, steps-1, reason)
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
		t.Error("not found")
	}
}
