// Package backup decides what a backup of a running cluster contains: a consistent cut of all its logs
// (docs/internals/design/recovery.md#backups). It does no I/O. The command line and the simulator each give it an
// Environment.
//
//	cluster --Fetch--> Copier --batches--> Environment.Store --> objects
//	                     |                                          |
//	                     +--> Snapshot: chunks, Cut, offsets --> PlanRestore --> Replay --> another cluster
//
// # The cut
//
// A Cut has an end offset for each log, and omits the last transactions of some producers. It starts from seeds, the
// transactions that must be in it, and adds what they depend on:
//
//   - the parts in other partitions, and the producer's earlier transactions, which the stamps of the markers identify;
//   - transactions that ended in a partition before they began there;
//   - transactions with records below the offsets that they commit.
//
// A Copier first copies the logs until it has nearly caught up. It then reads all end offsets three times:
//
//	wait --> seeds --> decided --> wait --> ends --> confirm the leaders --> copy up to ends --> close the cut
//
// Each wait lasts until the transactions that were prepared have all their markers. A transaction with a marker below
// seeds is a seed, and its dependencies have one below decided. Any such transaction is complete below ends. If a
// leader has changed, or compaction has overtaken the last copy, the Copier keeps what it has copied and starts again.
// Topics that are created or deleted meanwhile do not end an attempt (topics.go).
//
// A partition or transaction that keeps failing is given up, and the backup is then partial
// (docs/internals/design/recovery.md#backups). Such a log keeps what has been copied of it. BA-1 to BA-4 hold for the
// rest.
//
// # Several backups
//
// PlanRestore and PlanPrune decide from an Archive. A restore to a time joins the logs of the backups before and after
// it, and then narrows their cuts.
//
// Invariants:
//
//	BA-1  A cut has all records, markers and offsets of a transaction, or none. (by construction)
//	BA-2  A cut has every record and transaction that was acknowledged before the Copier began. (by construction)
//	BA-3  A cut has the input of its transactions, if they read committed records. (by construction)
//	BA-4  No record that a cut leaves out has displaced one that it would have. A Plan lists the logs for which
//	      that is unknown. (by construction)
//	BA-5  The chunks of a log are in offset order, and a replayed log has no holes.
//	BA-6  A backup has each log up to the end of its cut, or lists it as missing.
//	BA-7  A log that is restored to a time does not end before the cut of the backup before that time.
//
// It does not encode snapshots or copy users, ACLs and quotas; server/backup does.
//
// Start with snapshot.go, then copier.go, cut.go and plan.go.
package backup
