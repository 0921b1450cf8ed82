//go:build !mutants

package regress

// skipped reports whether this build skips the plans in a directory.
func skipped(string) bool { return false }
