// Package txn is the transaction coordinator (KIP-98, KIP-360, KIP-890). A Coordinator is the coordinator.State of one
// partition of __transaction_state, and writes Kafka's record format (records.go).
//
//	Empty --add--> Ongoing --EndTxn, timeout or a new producer--> PrepareCommit --all markers--> CompleteCommit
//	                  ^                                           PrepareAbort                   CompleteAbort
//	                  +------------------------------------- add ---------------------------------------+
//
// EndTxn returns once the prepare record is committed. A request that arrives while markers are being written waits for
// them, so that the completion record and the next transaction's first record share a write.
//
// Invariants:
//
//	TX-1  A coordinator receives only the requests that it handles.
//	TX-2  Markers are sent only after the prepare record is committed, and until each partition has one or is deleted.
//	TX-3  A transactional ID does not change between its prepare record and its completion record.
//	TX-4  No producer gets the highest epoch, so a marker can always fence it.
//	TX-5  A producer's request succeeds only after a write commits, which a deposed coordinator cannot do.
//	      Verifications carry the coordinator epoch instead.
//	TX-6  A request is rejected for its producer ID, epoch or transaction state only after a write commits.
//
// Start reading at coordinator.go, then transaction.go and markers.go.
package txn
