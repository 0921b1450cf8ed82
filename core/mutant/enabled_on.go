//go:build mutants

package mutant

var enabled ID //pure:ok only in builds that plant bugs on purpose; set once, before any machine exists

// Enable chooses the one bug of this process.
func Enable(c ID) { enabled = c }

// Enabled reports whether the bug c is enabled in this run.
func Enabled(c ID) bool { return enabled == c }
