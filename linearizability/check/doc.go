// Package check verifies a client history in O(n log n). It needs no search, because offsets give the order of
// appends.
//
//	ops --by partition--> offset -> value --+--> bindings   one value per offset, one offset per value
//	                                        +--> order      later calls get later offsets
//	                                        +--> reads      contiguous and below the high watermark
//	                                        +--> start      monotonic, and no higher than requested
//	                                        +--> final      every acknowledged value is still present
//
// Invariants, with the IDs used in violations:
//
//	O1   acked-durability   an acknowledged value is in the final log, at its offset
//	O2   real-time order    if B was invoked after A returned, B's offset is above A's; a latest offset
//	                        covers everything acknowledged before it was requested
//	O5   binding            the value at an offset never changes
//	O11  idempotence        an idempotent producer's values each have one offset and stay in order; a
//	                        definitively rejected value is never read
//	O14  fetch              records start at the requested offset, are contiguous, are below the returned high
//	                        watermark and were written by a client; the high watermark never decreases
//	O15  log start          the reported log start offset never decreases or exceeds the high watermark, and no
//	                        record below it is returned again; only DeleteRecords and retention advance it
//	O24  reference          the final log matches all acknowledgements and reads, and has no gap
//	O80  aborted read       read_committed returns no value of an aborted or still open transaction
//	O81  atomicity          if one effect of a transaction is visible, all are
//	O82  lost write         a committed value is returned by every read that covers its offset, and by the final one
//	O83  duplicate          a transaction's value has one offset, and an offset one value
//	O84  exactly once       committed transactions consume each input offset once, without gaps
//
// Partitions are identified by topic ID, so a re-created topic is a different log. O80 to O84 use topic names,
// and follow the anomalies of Jepsen's Kafka workload. Package model cross-checks small windows by search.
//
// Start reading at check.go.
package check
