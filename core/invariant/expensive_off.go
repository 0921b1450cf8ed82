//go:build !invariants && !mutants && !race

package invariant

// Expensive enables checks that cost more than O(1) per step. It is true with the build tag invariants or
// mutants, and with the race detector.
const Expensive = false
