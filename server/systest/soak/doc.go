// Package soak runs every feature at once on real brokers, under random faults, and checks that memory stays flat.
// Run it with `make soak`.
//
//	producer --> bulk (tiered) -----> live reader, cold reader               3 brokers --> MinIO
//	producer --> events (schema) -+-> classic group, KIP-848 group               |
//	                              +-> share group --> dlq.events               mirror
//	                              +-> transactions --> staged --> transactions   |
//	                                                 --> output (tiered)         v
//	table (compacted), web (HTTP), churn-N (created, reassigned, deleted)     1 broker
//
// A record's value follows from its partition and its number, so readers detect a lost, repeated or aborted record at
// once, without a history. The first violation ends the run, and so does a workload that stops making progress.
//
// A restart would hide a leak, so broker 1 is only paused and disconnected after the first 15% of the run.
//
//	HIGHWATER_SOAK            directory for the brokers' logs and data; the data is kept only after a failure
//	HIGHWATER_SOAK_DURATION   time under faults (default 1h)
//	HIGHWATER_SOAK_SEED       fixes the sequence of faults, but not the thread scheduling (default random; printed)
//
// Start reading at soak_test.go.
package soak
