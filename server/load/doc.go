// Package load generates and measures broker load, and verifies that the records read back are those that were
// acknowledged. It is the engine of `highwater bench`.
//
//	producer: template --stamp--> request --TCP--> broker --TCP--> consumer: batch --> Verifier
//	              |                                                                       |
//	              '------------ chain per (producer, partition): sequence, hash ----------'
//
//	scheduled send time --> acknowledgement --> Histogram
//
// There are two clients. The raw client encodes its batches once, before measurement starts. For each request it
// patches a few bytes (timestamps, producer sequence and the start of the first record) and updates the checksum in
// constant time (crc_delta.go). It pipelines requests without allocating, so results reflect the broker rather than
// the client. The kgo client uses franz-go as an application would, one record at a time. It can also
// write keyed records, and read them in consumer groups (consumer_group.go).
//
// Verification uses a hash chain (value.go, chain.go, verifier.go). Records are sent in groups: a batch for the raw
// client, a single record for kgo. Every record carries its producer, its index in the group, and a link: a checksum
// chained to that of the previous record. The head (first record) of a group also carries the group's sequence number
// and a hash of all earlier groups. A producer finishes each chain with an end marker that holds the number of
// acknowledged groups. A reader can therefore distinguish lost, duplicated, reordered and altered records from the
// log alone.
//
// The chain uses CRC-32C and a 64-bit mix, so it detects bugs but not deliberate tampering. Compressed records cannot
// be patched, so their sequence numbers are modulo the number of templates. The loss of a whole cycle of batches is
// then detected only at the end marker, without its position.
//
// The package parses no flags and prints only to writers supplied by the caller.
//
// Start reading at value.go, template.go and producer.go.
package load
