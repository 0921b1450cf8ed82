//go:build !mutants

package mutant

// Enabled reports whether the bug c is enabled in this run: never, in this build.
func Enabled(ID) bool { return false }
