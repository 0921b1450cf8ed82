// Package regress replays plans that once failed, and plans that kill mutants.
//
//	testdata/bugs/NAME.plan      a fixed bug: the run must pass and hit the probe that the header names as its witness
//	testdata/open/NAME.plan      an open bug: must fail with the recorded checker; move it to bugs once fixed
//	testdata/mutants/NAME.plan   must kill mutant NAME with the "mutants" build tag, and pass without it
//
// Most changes to the broker shift a plan's schedule, so the tests also try variations of it (fault.Plan.Nearby).
// `make regress-refresh` searches longer and rewrites the plans. See docs/testing/testing.md#regression-plans.
package regress
