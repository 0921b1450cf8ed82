// Package diagnostics tests the canary, `cluster clients`, `debug bundle` and `doctor` with the real binary.
package diagnostics
