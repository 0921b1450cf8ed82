// Package shard implements the state machine that owns a subset of a broker's partitions: their store, their replica
// state, and the requests waiting on them. It corresponds to Kafka's ReplicaManager and replica fetchers.
//
//	request router                        shard                      disk, peers
//	                       +---------------------------------+
//	ShardProduce --------> | append, then queue the ack      | --> journal frame
//	ShardProduced <------- | when flushed, committed or late | <-- IODone
//	ShardWatch ----------> | report the readable bytes, now  |
//	ShardState <---------- | and whenever they change        |
//	ShardRead -----------> | read from memory, or wait for   | --> ReadFile
//	ShardData <----------- | the segment reads               | <-- IODone
//	ShardDeleteRecords --> | advance the log start offset;   | --> journal frame
//	                       | retention does so periodically  |
//	ReplicaFetch --------> | leader: fetch sessions, which   |
//	ReplicaFetched <------ | long-poll for new data          |
//	                       | follower: fetchers, which       | --> request to the leader
//	                       | append or truncate              | <-- response
//	                       +---------------------------------+
//
// The metadata manager sends ShardAssign and receives ShardAssigned. When the store becomes ready, fails or stops,
// the shard emits ShardReady, Halt or ShardStopped. A shard that starts a checkpoint sends CheckpointBegun to the
// other shards, which join if their own checkpoint is at least half due.
//
// For an acks=all batch, the shard checks leadership, ISR size and the producer's sequence number. It stamps the
// batch with the log end offset and leader epoch, appends it to the flush group of the current turn (one event-loop
// iteration), and queues the ack. When the journal frame is durable the flushed end advances. When the high watermark
// passes the batch the ack is released, and ShardProduced is sent once every batch in the request has a result.
//
// Invariants:
//
//	H-1  No batch, new or duplicate, is acknowledged above the flushed end (acks=1) or the high watermark
//	     (acks=all).
//	H-2  Every ShardProduce, ShardRead and ShardListOffsets gets exactly one response, with a result for every
//	     item, unless the client disconnects or the shard stops.
//	H-3  Batches from one connection are appended in arrival order, even if they wait for journal space.
//	     (checked in simulation)
//	H-4  A read returns nothing at or above the high watermark, and returns data only if the replica may still
//	     serve it when the read completes (REPL13). (checked in simulation)
//	H-5  No request is processed after the store has refused to open or has failed. (by construction)
//	H-6  The start of a leader epoch is journaled before the first batch of that epoch.
//	H-7  DeleteRecords and retention remove only committed records, and a log start offset is reported only
//	     once it is durable.
//	H-9  A batch is validated against the topic configuration in force in the step that appends it, and is
//	     never validated again. (checked in simulation)
//	H-10  Memory held by in-flight responses is counted once per buffer and is bounded: no read for a client
//	     starts while the limit is reached, and only a first batch may exceed what remains.
//	H-11  A follower's position is applied once, on arrival, under the epoch in which it was reported. The
//	     cached copy is never applied again. (by construction)
//	H-12  A partition is deleted locally once its reassignment to other brokers is committed, and starts empty
//	     if it is assigned back.
//	H-13  A follower serves consumers only records that it has flushed and knows to be committed, and the
//	     leader never redirects a consumer to a follower outside the ISR.
//	H-14  A mirrored log takes only its mirror's batches, each at the offset that it has in the source.
//	     (by construction)
//	H-15  A replica leads or follows only after it has discarded the records that a failback truncates.
//	H-16  The counts of roles include every change of a role or an assignment, so no led partition misses an
//	     ISR check.
//	H-17  A leader ends a transaction by itself only after it has stopped that transaction's writes, and the
//	     coordinators have fenced it.
//	H-18  Every partition of a copy has reached the leader epoch of its topic's creation and last promotion.
//
// The shard does not fan out requests, resolve topic names, manage files or handle the wire format.
//
// Start with shard.go, produce.go and acks.go; each message has its own file. Replication is in:
//   - fetcher.go, fetcher_apply.go and follower_truncation.go, for the follower
//   - replica_fetch_session.go, replica_fetch.go and isr_shrink_expand.go, for the leader
//   - read_replica.go, for consumers that fetch from followers
//   - tier.go, for partitions whose older records are in remote storage
//   - repair.go and replica_compare.go, for damaged or mismatched logs
package shard
