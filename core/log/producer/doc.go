// Package producer tracks idempotent producer state for one partition: for each producer ID, which sequence numbers
// were appended and at which offsets.
//
//	sequence   40                 50    60    70    80    90    100 = next expected
//	           |                  [====][====][====][====][====]|
//	unknown    | appended, but    | window: the last five       | gap
//	           | offset not kept  | batches and their offsets   |
//
// A leader calls Check, appends the batch, and then calls Apply. Recovery and followers call only Apply, because the
// log is authoritative even where Check would reject a batch.
//
// Check applies these rules to a batch with a producer ID:
//
//	unknown producer                          append at any sequence (KIP-360)
//	older epoch                               INVALID_PRODUCER_EPOCH
//	not transactional, in a transaction       INVALID_TXN_STATE
//	newer epoch                               append if sequence is 0, else OUT_OF_ORDER_SEQUENCE_NUMBER
//	the next expected sequence                append (2^31-1 wraps to 0)
//	exactly one of the last five batches      duplicate, with the original base offset
//	known sequences before the window         duplicate, DUPLICATE_SEQUENCE_NUMBER
//	anything else                             OUT_OF_ORDER_SEQUENCE_NUMBER
//
// A sequence below the first known one is not reported as a duplicate. It may never have been appended, and producers
// treat DUPLICATE_SEQUENCE_NUMBER as success.
//
// Invariants:
//
//	P-1  The batches in a window have contiguous sequence numbers and increasing offsets.
//	P-2  The state depends only on the sequence of applied batches, expirations and truncations.
//	     (by construction)
//	P-3  A table at its producer limit evicts the least recently active producer. Neither eviction nor expiry
//	     removes one with an open transaction.
//	P-4  Every open transaction is in the sorted list from which the last stable offset is derived.
//	P-5  Each producer ID has one entry, and every other entry is free.
//	P-6  The list by last write has every producer, so an encoding omits none.
//	P-7  A page is no larger than its receiver allows.
//
// An evicted producer's retry would be appended again, so a leader must reject new producers before its table is
// full (docs/internals/design/coordinators.md#producer-state).
//
// The caller must delay the response to a duplicate until the original is committed; Verdict.End is the offset to
// wait for.
//
// A producer's first transactional batch opens a transaction, and its next marker ends it. The table derives the last
// stable offset (transaction.go) and the index of aborted transactions (aborted.go) from these.
//
// Sources: Kafka's ProducerStateEntry and ProducerAppendInfo; KIP-98, KIP-360, KIP-890.
package producer
