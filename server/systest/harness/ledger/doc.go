// Package ledger provides test producers that record every acknowledgement and later verify the log against them.
//
//	client 0, 1, ... --0 1 2 3 4 ...--> each partition --> log
//	   ^ acknowledged at offset                             |
//	   +---------------------- Check <-- every record, from the start
//
// Each record encodes its client, partition and number, followed by deterministic padding. Producers are idempotent,
// use acks=all and retry forever. An acknowledged record must appear in every later read exactly once, at its
// acknowledged offset, after the client's previous record. An unacknowledged record may be missing, but not
// duplicated or reordered.
//
// After disk damage a log may lose records, provided that the broker returns an error for them. Scan reports what
// each partition still serves.
//
// Checks return a Verdict rather than failing the test, so that a test can also assert that a known bug is detected.
//
// Start reading at ledger.go, then check.go.
package ledger
