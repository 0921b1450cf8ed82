//go:build !mutants

package regress

// skipped reports whether the plans of a folder are not for this build.
func skipped(string) bool { return false }
