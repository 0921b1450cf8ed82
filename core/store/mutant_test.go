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
type quitter struct{ testing.TB }

type quit string

func (q quitter) Fatalf(format string, args ...any) { panic(quit(fmt.Sprintf(format, args...))) }
func (q quitter) Helper()                           {}
func (q quitter) Logf(string, ...any)               {}

// killed runs one seed and reports how it failed.
func killed(t *testing.T, seed int64) string {
	return failure(func() { crashOnce(quitter{t}, seed, 8) })
}

// failure runs a test and reports how it failed.
func failure(test func()) (reason string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case quit:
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
			reason = killed(t, seed)
		}
		if reason == "" {
			t.Errorf("%v: not found in %d seeds", c, seed)
			continue
		}
		t.Logf("%v: seed %d: %.200s", c, seed-1, reason)
	}
}

// Whoever destroys bytes before the proof is found by the walks that crash at each step of it; by chance, too seldom.
func TestMutant_CutBeforeProvenIsFoundByWalks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.CutBeforeProven)
	for _, recovering := range []bool{false, true} {
		reason := ""
		for _, behind := range taken() {
			for steps := 0; steps < 60 && reason == ""; steps++ {
				reason = failure(func() { crashWhileTaken(quitter{t}, behind, steps, recovering) })
			}
		}
		if reason == "" {
			t.Errorf("recovering %t: not found", recovering)
		}
		t.Logf("recovering %t: %.200s", recovering, reason)
	}
}

// An index file from before a truncation is found by the walk that replaces the batches it speaks of.
func TestMutant_IndexOutlivesCutIsFoundByWalks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.IndexOutlivesCut)
	for _, power := range []bool{false, true} {
		reason, steps := "", 0
		for ; steps < 200 && reason == ""; steps++ {
			reason = failure(func() { crashWhileReplaced(quitter{t}, steps, power) })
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
	if reason := failure(func() {
		if err := patchOfAnother(scrubbed(quitter{t}, harms()["zeros"])); err != nil {
			panic(quit(err.Error()))
		}
	}); reason == "" {
		t.Error("not found")
	}
}
