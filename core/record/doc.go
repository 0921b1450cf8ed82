// Package record reads, validates and builds Kafka record batches (format v2) in place, without copying.
//
//	0        8      12     16   17    21     23        27          35          43        51     53      57      61
//	+--------+------+------+----+-----+------+---------+-----------+-----------+---------+------+-------+-------+----
//	| base   | len  | lead |mag | crc | attr | last    | base      | max       | prod.   | prod.| base  | count | data
//	| offset |      | epoch| ic | 32C |      | delta   | timestamp | timestamp | id      | epoch| seq.  |       | ...
//	+--------+------+------+----+-----+------+---------+-----------+-----------+---------+------+-------+-------+----
//	\_________ stamped by the broker _/      \________________ covered by the CRC ____________________________________
//
// The protocol layer checks a client's batch once, with Parse, Validate and Walk. The leader then stamps it with its
// base offset and leader epoch, which the CRC does not cover, and sets the timestamp on LogAppendTime topics, which
// requires a new CRC. Batches read from disk are checked with Verify. The broker uses Builder for metadata records
// and control batches.
//
// The package does not decompress records or enforce topic limits.
//
// Input comes from clients and disks, so malformed data always yields an error and never a panic. The only invariant
// concerns Builder:
//
//	B-1  A built batch holds at least one record and at most 2^31-1 bytes.
//
// Start with batch.go, then parse.go, validate.go and walk.go.
//
// Sources: Kafka's DefaultRecordBatch and DefaultRecord; KIP-98 (format v2), KIP-595 (control batches of the quorum).
package record
