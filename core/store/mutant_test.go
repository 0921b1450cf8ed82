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
func failure(test func()) (why string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case quit:
			why = string(r)
		case invariant.Violation:
			why = r.Text
		case runtime.Error: // the bug has led it where nobody else comes to
			why = r.Error()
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
		seed, why := int64(0), ""
		for ; seed < 400 && why == ""; seed++ {
			why = killed(t, seed)
		}
		if why == "" {
			t.Errorf("%v: not found in %d seeds", c, seed)
			continue
		}
		t.Logf("%v: seed %d: %.200s", c, seed-1, why)
	}
}

// Whoever destroys bytes before the proof is found by the walks that crash at each step of it; by chance, too seldom.
func TestMutant_CutBeforeProvenIsFoundByWalks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.CutBeforeProven)
	for _, recovering := range []bool{false, true} {
		why := ""
		for _, behind := range taken() {
			for steps := 0; steps < 60 && why == ""; steps++ {
				why = failure(func() { crashWhileTaken(quitter{t}, behind, steps, recovering) })
			}
		}
		if why == "" {
			t.Errorf("recovering %t: not found", recovering)
		}
		t.Logf("recovering %t: %.200s", recovering, why)
	}
}

// An index file from before a truncation is found by the walk that replaces the batches it speaks of.
func TestMutant_IndexOutlivesCutIsFoundByWalks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.IndexOutlivesCut)
	for _, power := range []bool{false, true} {
		why, steps := "", 0
		for ; steps < 200 && why == ""; steps++ {
			why = failure(func() { crashWhileReplaced(quitter{t}, steps, power) })
		}
		if why == "" {
			t.Errorf("power cut %t: not found", power)
		}
		t.Logf("power cut %t, %d steps: %.200s", power, steps-1, why)
	}
}

func TestMutant_PatchUnprovenIsFoundByAnotherLog(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.PatchUnproven)
	if why := failure(func() {
		if err := patchOfAnother(scrubbed(quitter{t}, harms()["zeros"])); err != nil {
			panic(quit(err.Error()))
		}
	}); why == "" {
		t.Error("not found")
	}
}
