//go:build !mutants

package mutant

// Enabled always returns false without the mutants build tag.
func Enabled(ID) bool { return false }
