// Package mirroring simulates a mirror between two clusters of three brokers, on one clock and one thread.
//
//	producers, a group --> source (world.External) <--- link ---> target (world.External) <-- operator, readers
//	                          |                     delays, outages    |
//	                          +--> history of committed records -------+--> checkers
//
// Brokers of both clusters crash, lose power, pause and are cut off. The seed also selects a Scenario. The target's
// requests pass through server/mirror/protocol and real protocol bytes. Each cluster has the checkers of
// check.External, and the pair has these:
//
//	O140  Every record of a copy is in the source's committed history, at the same offset. If an unclean election has
//	      forked that history, the copy follows one branch.
//	O141  A copy lacks only records that the source's compaction or deletion has made obsolete before the copy began.
//	O142  A copy has the tombstone of each deleted value that it holds, and the marker of each transaction.
//	O143  A mirrored topic rejects clients' writes.
//	O144  A copied group offset is not beyond the copy, and does not move a local consumer back.
//	O145  After a promotion without force, the target has the source's records, offsets, partitions and configs.
//	O146  After any promotion, the topics take writes and have no open transaction.
//	O147  After faults end, every partition catches up, or has stopped for the reason that the scenario gave it.
//
// A run depends only on its seed. `highwater sim` runs it as the profile fault.Mirror. Start with scenario.go.
package mirroring
