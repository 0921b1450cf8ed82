// Package torture injects random process, disk and network faults into three real brokers, and checks the history
// that clients record. Only tests use it.
//
//	clients --> broker 1 --+                       process: kill -9, SIGSTOP, restart, wipe, kill all
//	   |        broker 2 --+-- Network (proxy)     network: disconnect, stall one or both directions, delay
//	   |        broker 3 --+                       disk:    hang, slow, full, cluster-wide power loss
//	   v
//	server/verify: history, checks and waits --> report.html, summary line
//
// A round starts with all replicas in sync, injects one or two faults, clears them, and waits until all replicas are
// in sync again. A directory is wiped only at the start of a round, because that destroys one replica of everything.
//
// The clients are those of `highwater verify`: idempotent producers that retry until acknowledged, non-idempotent
// producers that never retry, and consumers. So no record may be duplicated, and no acknowledged record may be lost.
// At the end, all replicas must be byte-identical.
//
// Disk faults need server/systest/harness/device, and do not include corruption. The seed fixes the faults but not
// thread scheduling, so runs are not reproducible; use the simulator for that.
//
// The flag -rounds sets the number of rounds, and TEST_SEED their faults. The history, the report and, after a failure,
// the data go to out/torture.
//
// Start reading at torture_test.go, then faults_test.go, network.go and load.go.
package torture
