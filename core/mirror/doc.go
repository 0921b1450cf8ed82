// Package mirror copies topics and group offsets from another cluster, preserving offsets
// (docs/internals/design/recovery.md#mirrors).
//
//	  source cluster                 Manager, one per broker                        this cluster
//	                      +-------------------------------------------+
//	leaders <--- Fetch ---| stream --> partition, for each led one    |-- append, trim --> shards
//	                      |               \--> Checkpoint             |-- OffsetCommit --> group __mirror.NAME
//	any broker <----------| round, on the mirror's coordinator only:  |
//	group coordinators <--|   topics, configs, offsets, promotion     |-- controller, group coordinators
//	                      +-------------------------------------------+
//
// A mirror is part of the metadata, and each of its topics has an event.Origin. A link is one broker's part of one
// mirror. The Manager reaches both clusters with event.MirrorCall, which the I/O layer executes as a Kafka client.
//
// # Partitions
//
// When a broker becomes the leader of a mirrored partition, it loads the checkpoint, probes the shard for the end of
// the log, and fetches from there:
//
//	new --checkpoint loaded--> probing --end of the log known--> copying --records could be lost--> stopped
//	                              ^                                 |
//	                              +-----failed append, or skip------+
//
// A copying partition checks each fetched batch, queues it, and appends the queue with several requests in flight.
// Empty batches, called fillers, cover the offsets that the source no longer has. After a failed append the partition
// discards its queue, waits for the other appends, and probes again. A response to an earlier fetch is then ignored.
//
// A partition that could lose or misplace a record stops for good, except as skip.go describes. One whose source topic
// has another ID stops until the source names its own again. Other errors are retried. The end of the leader epoch or
// of the mirror closes the partition, in any state. hanging.go stops a copy whose open transaction will never end.
// causes.go has the remedy for each stop and failure.
//
// The partitions that one source broker leads share a stream, which has one fetch in flight.
//
// # Rounds
//
// One broker, the mirror's coordinator, repeats these steps. A step starts when all requests of the previous one have
// ended. A new revision of the mirror abandons the round.
//
//	readSource --> syncTopics --> purgeReplaced --> readProgress --> listGroups --> syncGroups
//	           --> syncGroupConfigs --> checkDrained --> finish
//
// readSource ends the round if the source's cluster ID is not the one that the mirror first found.
//
// finish stores the round's problems in the mirror's status. During a promotion, it makes the mirror promoted once
// consecutive rounds have found the copy complete and the source unchanged for the quiet period.
//
// # Durability
//
// The log alone determines where a copy continues: each stored batch has its leader epoch in the source. A checkpoint
// is committed about twice a second, so it trails the log. It carries what the log cannot tell the next leader, such as
// a stop, and it is how the coordinator learns each partition's progress. Rounds keep nothing but the mirror's configs:
// a new coordinator starts the quiet period again.
//
// Invariants:
//
//	MI-1  A batch is appended only at the offset that it has in the source, and only if the source still has the
//	      leader epoch of the batch before it. The queue has no gaps, so the log is a prefix of the source's.
//	MI-2  Offsets are skipped only before the first copied record, if compaction at the source cannot have removed a
//	      tombstone or marker among them, or if the operator allows it for deleted ones.
//	MI-3  A copied group offset is not above the committed end of its partition, and has the source's metadata only
//	      if it equals the source's offset. (by construction)
//	MI-4  A mirror promotes itself only after a complete round without problems, and only if the source's logs and
//	      offsets stayed the same for its quiet period, and the target has all of them.
//	MI-5  The Manager sends only requests that the I/O layer can execute. A stream has at most one fetch in flight,
//	      and a partition is in at most one.
//	MI-6  A partition loads its checkpoint once, before its first probe. Nothing is queued or appended during a
//	      probe, and only a copying partition queues batches. A closed partition reports no checkpoint.
//	MI-7  After a probe, the committed end of a partition is at most the end of its queue, and equals it when no
//	      batch is queued or being appended.
//	MI-8  The memory that is counted is that of the fetches, queues and appends in progress.
//	MI-9  A round finishes at most once, and has no request in flight by then.
//
// Package clusterstate lists the state that it leaves out. It only schedules the copies of users, ACLs,
// quotas and schemas (copier.go), which server/mirror/standby makes. It does not keep clients from writing a mirrored
// topic: the router and the shard do. Package failback decides where an existing topic can continue as a copy.
//
// Start with manager.go and link.go, then partition.go, accept.go and stream.go. The coordinator is in round.go.
package mirror
