// Package shard implements the state machine that serves a subset of a broker's partitions. It owns their store and the
// requests that wait on them, and changes their logs through package replication. It corresponds to Kafka's
// ReplicaManager.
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
//	ReplicaFetch --------> | passed to the replication.Set,  | --> request to the leader
//	ReplicaFetched <------ | which leads and follows         | <-- response
//	                       +---------------------------------+
//
// The metadata manager sends ShardAssign and receives ShardAssigned. When the store becomes ready, fails or stops,
// the shard emits ShardReady, Halt or ShardStopped. A shard that starts a checkpoint sends CheckpointBegun to the
// other shards, which join if their own checkpoint is at least half due.
//
// For an acks=all batch, the shard checks leadership, ISR size and the producer's sequence number. It reserves space in
// the flush group of the current turn (one event-loop iteration), has the replica append the batch, and queues the ack.
// When the high watermark passes the batch the ack is released, and ShardProduced is sent once every batch in the
// request has a result.
//
// Invariants:
//
//	H-1  No batch, new or duplicate, is acknowledged above the flushed end (acks=1) or the high watermark
//	     (acks=all).
//	H-2  Every ShardProduce, ShardRead and ShardListOffsets gets exactly one response, with a result for every
//	     item, unless the client disconnects or the shard stops.
//	H-3  Batches from one connection are appended in arrival order, even if they wait for followers or the store.
//	     (checked by append-order)
//	H-4  A read returns nothing at or above the high watermark, and returns data only if the replica may still
//	     serve it when the read completes (REPL13). (checked by fetch-response)
//	H-5  No request is processed after the store has refused to open or has failed. (by construction)
//	H-9  A batch is validated against the topic configuration in force in the step that appends it, and is
//	     never validated again. (checked by produce-response)
//	H-10  Memory held by in-flight responses is counted once per buffer and is bounded: no read for a client
//	     starts while the limit is reached, and only a first batch may exceed what remains.
//	H-12  A partition is deleted locally once its reassignment to other brokers is committed, and starts empty
//	     if it is assigned back.
//	H-13  A follower serves consumers only records that it has flushed and knows to be committed, and the
//	     leader never redirects a consumer to a follower outside the ISR.
//	H-14  A mirrored log takes only its mirror's batches, each at the offset that it has in the source.
//	     (by construction)
//	H-17  A leader ends a transaction by itself only after it has stopped that transaction's writes, and the
//	     coordinators have fenced it.
//	H-18  Every partition of a copy has reached the leader epoch of its topic's creation and last promotion.
//	H-23  The shard uses a ShardWatch or a ShardRead only between its arrival and the response that returns it, and
//	     its sender does not use it meanwhile.
//	H-31  A leader that may have been replaced acknowledges only committed records. (by construction)
//
// The shard does not fan out requests, resolve topic names, manage files or handle the wire format.
//
// Start with shard.go, produce.go, replica_owner.go and acks.go; each message has its own file. See also:
//   - read_replica.go, for consumers that fetch from followers
//   - tier.go, for partitions whose older records are in remote storage
//   - mirror.go and failback.go, for copies of another cluster's topics
package shard
