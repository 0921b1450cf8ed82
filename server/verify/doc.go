// Package verify runs clients against any cluster that speaks the Kafka protocol, checks what they observe, and
// measures how long they wait. It is the code of `highwater verify` and the load of the torture suite.
//
//	recordWorkload, one for each partition --+                     +--> linearizability/check, model --+
//	offsetWorkload, one for each group ------+--> closed rounds ---+--> round-N.ndjson                 +--> Report
//	txnWorkload -----------------------------+--> meters: waits and errors --> outages ----------------+
//	watcher: the metadata of every broker ------> faults and leader changes --> causes ----------------+
//
// Start creates the topics and starts the workloads, Finish stops them and returns the report, and Cleanup deletes the
// topics and groups.
//
// Each workload works in rounds, independently of the others. It closes a round with one more write and a read of all
// that the round has written. The history of the round is then checked, saved and released. Only a digest of its
// records stays, against which they are read again when Config.Retain has passed or the run ends. What a consumer
// reads, however late, is compared with the same digest.
//
// A prober in each recordWorkload provokes what clients rarely do on their own, such as a resent batch. The last round
// repeats every probe until it has an answer.
//
// Invariants:
//
//	VF-1  An anomaly follows only from a broker's response, never from a timeout. (by construction)
//	VF-2  A final read ends after an acknowledged write, so a replaced leader cannot serve it. (by construction)
//	VF-3  A run deletes records only after it has read them for the second time. (by construction)
//	VF-4  A run changes only the topics and groups that it has created. (by construction)
//	VF-5  A probe asks a leader that has just acknowledged a write, so its answer cannot be stale. (by construction)
//	VF-6  A run passes only if each probe was answered and each consumer has read every round. (by construction)
//
// It injects no faults, joins no groups and commits no offsets within transactions.
//
// Start reading at run.go, then records.go, partition.go, consumer.go and probes.go.
package verify
