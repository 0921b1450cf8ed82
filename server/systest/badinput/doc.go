// Package badinput tests that the real binary rejects invalid input without side effects.
//
//	                       +-- malformed network frames, requests and batches
//	highwater (a process) <+-- invalid flags, configuration keys and addresses
//	                       +-- foreign, incomplete or inconsistent data directories
//
// After each bad request, a control connection that was opened earlier must still produce, fetch and see the same
// topics. No other record may be appended, and peak memory must stay bounded.
//
// On a bad data directory, the broker must exit with code 1 within two seconds, print a remedy, and leave all data
// files unchanged.
//
// The decoders have their own unit and fuzz tests; this package covers the process end to end.
package badinput
