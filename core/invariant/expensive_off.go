//go:build !invariants && !race

package invariant

// Expensive enables checks that cost more than O(1) per step. It is true with the invariants build tag or the race
// detector.
const Expensive = false
