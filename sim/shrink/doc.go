// Package shrink minimizes a failing plan to the fewest operations and faults that reproduce the failure.
//
//	failing plan --> run twice --> drop faults --> drop operations --> reduce sizes --> simplify header
//	                     |              ^                                                     |
//	           error if they differ     +------------- while the plan gets smaller -----------+
//
// A candidate is kept only if it fails the same checker with the same message, ignoring numbers. Accepting any
// failure would drift to a different bug. Plan lines use independent random numbers, so deleting one does not change
// the others. A fault that waits for a deleted fault never fires and is deleted next.
//
// Lines are deleted by delta debugging (Zeller and Hildebrandt, 2002): first halves, then smaller ranges, down to
// single lines. The shrinker never changes the seed or adds lines.
package shrink
