//go:build mutants

package mutant

var enabled ID //pure:ok mutants build only; set before any state machine runs

// Enable selects the one active mutant for the process. Do not call it while state machines are running.
func Enable(c ID) { enabled = c }

// Enabled reports whether c is the active mutant.
func Enabled(c ID) bool { return enabled == c }
