// Package txn is the transaction coordinator (KIP-98, KIP-360, KIP-890). A Coordinator is the coordinator.State of one
// partition of __transaction_state, and writes Kafka's record format (records.go).
//
// # States
//
// Each transactional ID is in one of six states, and every change writes its whole record:
//
//	InitProducerID
//	      |                         +--EndTxn(commit)--> PrepareCommit --all markers--> CompleteCommit
//	      v                         |
//	    Empty ---add---> Ongoing ---+--EndTxn(abort), -> PrepareAbort  --all markers--> CompleteAbort
//	                                   timeout, failback, or InitProducerID
//
// The two Complete states behave like Empty: adding a partition starts the next transaction, InitProducerID leads to
// Empty with a new epoch, and an idle ID is deleted after transactional.id.expiration.ms, or earlier to make room
// (idle.go). A version 2 client (KIP-890) may also abort in these three states, which leads to PrepareAbort without
// partitions.
//
// # Durability
//
// The outcome of a transaction is decided when its prepare record is committed. EndTxn returns then, and only then are
// the markers sent. Which partitions have their markers is not stored: a coordinator that loads a prepare record sends
// all of them again. A request that arrives while markers are being written waits for them, so that the completion
// record and the next transaction's first record share a write.
//
// # Epochs
//
// InitProducerID, a timeout and each EndTxn of a version 2 client increase the producer epoch, which fences the older
// one. The coordinator remembers the epoch that the same client had before, so that a client that missed the response
// is not fenced by its own retry. When the epochs of a producer ID are used up, the client gets a new ID from a block
// that the controller has allocated.
//
// Invariants:
//
//	TX-1  A coordinator receives only the requests that it handles.
//	TX-2  Markers are sent only after the prepare record is committed, and until each partition has one or is deleted.
//	TX-3  The state changes only as in the diagram. A transactional ID does not change between its prepare record
//	      and its completion record.
//	TX-4  No producer gets the highest epoch, so a marker can always fence it.
//	TX-5  A producer's request succeeds only after a write commits, which a deposed coordinator cannot do.
//	      Verifications carry the coordinator epoch instead.
//	TX-6  A request is rejected for its producer ID, epoch or transaction state only after a write commits.
//	TX-7  Every new producer ID comes from a block that the controller has allocated, and is taken once.
//	TX-8  A transactional ID expires only while it is idle, and is not stored afterwards.
//	TX-9  The size that is checked when partitions are added bounds the record in every later state.
//	TX-10  All commit markers of a transaction have one timestamp, which is above that of the
//	      earlier commits in the same producer epoch. (by construction)
//	TX-11  After an unclean election of the coordinator's partition, no earlier producer ID starts or commits a
//	      transaction. Its ID becomes Empty, whatever its state was (loss.go).
//
// The package does not write markers to a log or track the last stable offset (core/shard, core/log/producer), stage
// offsets (core/coordinator/group), or replicate and retry its own writes (core/coordinator).
//
// Start reading at coordinator.go, then transaction.go and markers.go.
package txn
