// Package coordinator runs state machines whose state is stored as keyed records in an internal topic.
// core/coordinator/group supplies the State for __consumer_offsets, and core/coordinator/txn that for
// __transaction_state.
//
// Each worker has a Runtime, which keeps one State for each partition that the worker's shard leads. It uses the
// shard's ordinary messages:
//
//	router                    runtime                    shard
//	  |                          | --ShardListOffsets-----> |   after election, until the whole log is committed
//	  |                          | --ShardRead------------> |   one page per step; State.Replay for each record
//	  | --CoordinatorCall------> |                          |   State.Handle changes memory and writes records
//	  |                          | --ShardProduce---------> |   at the end of the turn, with acks=all
//	  |                          | <---------ShardProduced- |
//	  | <-----CoordinatorResult- |                          |
//
// Memory runs ahead of the log and is never rolled back. A failed batch is sent again until it commits or the leader
// epoch ends, which discards the State. A retry can append a batch twice in a row, so replay must be idempotent. An
// error response therefore means that the outcome is unknown.
//
// Invariants:
//
//	CO-1  Each call gets exactly one result.
//	CO-2  A State handles calls only after it has replayed every record of earlier leader epochs.
//	CO-3  A response passed to Reply is sent only after all records written before it are committed.
//	CO-4  Each producer's records, and those without a producer, are appended in the order written, and only in
//	      the leader epoch in which the State was loaded.
//	CO-5  No record is larger than Partition.LargestRecord.
//	CO-6  After ConfirmLeader, Reply succeeds only if this broker was still the leader when the call arrived.
//
// Start reading at runtime.go, then partition.go, load.go and write.go.
package coordinator
