// Package damage corrupts a broker's files and tests how the broker handles that. Only tests use it.
//
//	ledger --> highwater serve --X kill -9, or a clean stop
//	                                 |
//	                 data directory --copy--> damage --> highwater serve --> check log output and client reads
//
// Each row of the test table damages a copy of a data directory, starts a broker on it, reads all acknowledged
// records and appends new ones. After a SIGKILL and a restart, a second scan must find no less. The verdicts are:
//
//	harmless       every acknowledged record is served
//	reported       some records are lost, and clients that request them get an error
//	refused        the broker refuses to start, prints the cause and remedy, and changes nothing
//	undetectable   records are silently lost, and only another replica could detect it
//	WRONG          anything else: wrong data, silent loss or a crash
//
// With -update, the test runs all rows and generates docs/reference/damage.md. Otherwise it fails if a verdict is WRONG
// or worse than the documented one. Below the nightly size it runs only a subset.
//
// server/systest/powercut damages random blocks after a power loss. Unreadable blocks are injected by
// server/systest/harness/device. Combined faults and damage to a running broker are left to the simulator (sim/disk).
//
// The parsers here follow docs/internals/formats and share no code with the broker.
//
// Start reading at location.go, then table_test.go.
package damage
