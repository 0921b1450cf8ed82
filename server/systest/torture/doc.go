// Package torture hurts three real brokers until something gives: their processes, their disks and the network between them, again and again,
// under clients that write down all they see. Only tests use it.
//
//	clients --> broker 1 --+                         kill -9, SIGSTOP, clean restart, an empty directory, all killed at one instant
//	   |        broker 2 --+-- Network --> any other one        cut, held in one direction or both, late
//	   |        broker 3 --+
//	   v
//	history.ndjson --> linearizability/check, linearizability/model --> Verdict --> report.html, one line
//
// The life of a round: all replicas are in sync; the seed draws what is done to whom, and for how long, at times two things at once; then all is
// mended, and all replicas must be in sync again. A directory is only emptied when they are: it takes one copy of everything.
//
// Clients are producers with an identity, which send each record until it is acknowledged; producers without one, which send each record once,
// whatever becomes of it; and a consumer. So no record may be there twice, and none that was acknowledged may be missing.
// In the end the logs of all brokers must be equal, byte by byte.
//
// Each broker has a disk of its own (server/systest/harness/device), where that can be had: it hangs, crawls or is full, and all of them lose their power together.
//
// What it does not do: disks do not lie here, and no two runs of one seed are the same: what is drawn is, but the threads of real processes run as they
// like. The simulator has what can be replayed.
//
//	HIGHWATER_TORTURE_ROUNDS    rounds (2)
//	HIGHWATER_TORTURE_SEED      of all that is drawn (random; printed)
//	HIGHWATER_TORTURE_OUT       a folder for the history, the report and, after a failure, the data directories (none is kept)
//
// Start reading at torture_test.go, then deeds_test.go; network.go and witness.go are what they stand on.
package torture
