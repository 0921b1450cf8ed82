// Package regress replays minimized plans that once failed, and plans that kill mutants.
//
//	testdata/bugs/NAME.plan      a fixed bug: every fault must fire and the run must pass
//	testdata/open/NAME.plan      an open bug: must fail with the recorded checker; move it to bugs once fixed
//	testdata/mutants/NAME.plan   must kill mutant NAME with the "mutants" build tag, and pass without it
//
// A bug plan whose faults no longer fire tests nothing, so it fails as stale. Record it again, or delete it and
// explain why.
package regress
