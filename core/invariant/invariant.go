// Package invariant reports invariant violations.
//
// An invariant is checked with a plain if statement in the code that could violate it:
//
//	if r.hw > l.End() {
//		invariant.Violated("R-3: high watermark %d above log end %d", r.hw, l.End())
//	}
//
// The message starts with the invariant's number in docs/reference/invariants.md. On a violation the server dumps its
// recent trace and exits, and the simulator fails the run. Checks are enabled in every build, except that those
// costing more than O(1) are guarded by Expensive.
package invariant

import "fmt"

// Violation is the value with which Violated panics.
type Violation struct{ Text string }

// Error implements error.
func (v Violation) Error() string { return "invariant violated: " + v.Text }

// Violated panics with a Violation that holds the formatted message.
//
//go:noinline
func Violated(format string, args ...any) {
	panic(Violation{Text: fmt.Sprintf(format, args...)}) //pure:ok the only panic allowed in the core
}
