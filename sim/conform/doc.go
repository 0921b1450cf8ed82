// Package conform is the conformance test suite for disk loops. It runs the contract of core/event's disk operations
// against the simulated and the real implementations, so that a broker gets the same results from each. It also
// compares them on random scripts.
//
// A second group of tests covers power loss:
//
//	workload --> sim/disk --------------------- power loss --+
//	  |                                                      +--> surviving state --> checker
//	  +--------> server/diskloop/posix on ext4 or XFS -- power loss --+                           ^
//	  +---------------------- submitted and completed operations ------------------------+
//
// The checker is independent of both. Real file systems must stay within the states that it allows. The simulated
// disk must too, and must also reach all of them.
//
// Start reading at contract_test.go. For power loss, read checker_test.go, workload_test.go and powerloss_test.go.
package conform
