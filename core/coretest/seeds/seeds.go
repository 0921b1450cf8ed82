// Package seeds chooses the seeds of the component fuzzers. Only tests import it.
//
//	(nothing set)                 a few fixed seeds, so that the result depends only on the code
//	TEST_FUZZ=5m                  consecutive seeds from a random one, for that long
//	TEST_FUZZ=30000x              likewise, for that many seeds
//	TEST_SEED=N                   only seed N or, with TEST_FUZZ, the seeds from N on
//
// make fuzz-components sets TEST_FUZZ for the tests that .ci/fuzz-components lists.
package seeds

import (
	"flag" //pure:ok test-only code
	"os"   //pure:ok test-only code
	"strconv"
	"strings"
	"testing" //pure:ok test-only code
	"time"    //pure:ok test-only code

	"pgregory.net/rapid" //nolint:depguard // Only tests import this package, which core/arch_test.go checks.

	"github.com/highwater-log/highwater/core/coretest/testsize"
)

// Run calls run for each seed until t has failed, and then logs how to repeat the failure. fixed is the number of
// fixed seeds. It reports whether those were the ones that it ran.
func Run(t *testing.T, fixed int, run func(seed uint64)) (ranFixed bool) {
	t.Helper()
	budget, first := os.Getenv("TEST_FUZZ"), uint64(1)
	ranFixed = budget == "" && os.Getenv("TEST_SEED") == ""
	if !ranFixed {
		first = testsize.Seed(t)
		fixed = 1
	}
	more := func(done int) bool { return done < fixed }
	if budget != "" {
		more = parseBudget(t, budget)
	}
	done := 0
	t.Cleanup(func() { // This also runs after a panic.
		if t.Failed() && more != nil {
			t.Logf("seeds: repeat this failure with TEST_SEED=%d", first+uint64(done))
		}
	})
	for ; more(done); done++ {
		run(first + uint64(done))
		if t.Failed() {
			t.FailNow()
		}
	}
	more = nil
	t.Logf("seeds: %d passed, from %d on", done, first)
	return ranFixed
}

// parseBudget returns a function that reports whether another seed may follow the given number of them.
func parseBudget(t *testing.T, budget string) func(done int) bool {
	t.Helper()
	digits, isCount := strings.CutSuffix(budget, "x")
	if n, err := strconv.Atoi(digits); isCount && err == nil && n > 0 {
		return func(done int) bool { return done < n }
	}
	limit, err := time.ParseDuration(budget)
	if err != nil || limit <= 0 {
		t.Fatalf("TEST_FUZZ is %q, but must be a duration such as 5m or a count such as 1000x", budget)
	}
	began := time.Now()
	return func(done int) bool { return done == 0 || time.Since(began) < limit }
}

// Check is Run for a property of package rapid. Each seed stands for the cases of one rapid.Check, and the flag
// -rapid.seed overrides all of them. The test must not be parallel, because rapid takes its seed from that flag.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	seedFlag := flag.Lookup("rapid.seed").Value
	if seedFlag.String() != "0" {
		rapid.Check(t, property)
		return
	}
	set := func(seed uint64) {
		if err := seedFlag.Set(strconv.FormatUint(seed, 10)); err != nil {
			t.Fatalf("set -rapid.seed: %v", err)
		}
	}
	t.Cleanup(func() { set(0) })
	Run(t, 1, func(seed uint64) {
		set(seed<<24 | 1) // The cases of one check use the numbers that follow.
		rapid.Check(t, property)
	})
}
