// Package mirror copies topics and group offsets from another cluster, preserving offsets (ADR 0060, ADR 0061).
//
//	  source cluster                 Manager, one per broker                        this cluster
//	                      +-------------------------------------------+
//	leaders <--- Fetch ---| stream --> partition, for each led one    |-- append, trim --> shards
//	                      |               \--> Checkpoint             |-- OffsetCommit --> group __mirror.NAME
//	any broker <----------| round, on the mirror's coordinator only:  |
//	group coordinators <--|   topics, configs, offsets, promotion     |-- controller, group coordinators
//	                      +-------------------------------------------+
//
// A mirror is a config resource, and each of its topics has a metadata.Origin. The Manager reaches both clusters with
// event.MirrorCall, which the I/O layer executes as a Kafka client.
//
// When a broker becomes the leader of a mirrored partition, it loads the checkpoint, asks the shard where the log ends,
// and fetches from there. After any failed append it asks again. A partition that could lose or misplace a record stops
// for good, except as skip.go describes. Other errors are retried.
//
// Invariants:
//
//	MI-1  A batch is appended only at the offset that it has in the source, and only if the source still has the
//	      leader epoch of the batch before it. The log is therefore a prefix of the source's. (by construction)
//	MI-2  Offsets are skipped only before the first copied record, if compaction at the source cannot have removed a
//	      tombstone or marker among them, or if the operator allows it for deleted ones. (by construction)
//	MI-3  A copied group offset is not above the committed end of its partition. (by construction)
//	MI-4  A mirror promotes itself only if the source's logs and offsets stayed the same for its quiet period, and
//	      the target has all of them. (by construction)
//	MI-5  Every request of the Manager gets one response.
//
// It does not copy ACLs, quotas, users, transactional IDs or the progress of share groups.
//
// Start with manager.go, then partition.go and stream.go. The coordinator is in round.go.
package mirror
