// Package soak runs every feature at once on real brokers, under random faults, and checks that memory,
// descriptors and disk use level off. Run it with `make system SUITE=soak`.
//
//	producer --> bulk (tiered) -----> live reader, cold reader               5 brokers --> MinIO, backups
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
// The flag -duration sets the time under faults. TEST_SEED fixes their sequence, but not the thread scheduling. The
// brokers' logs go to out/soak, and after a failure their data stays there too.
//
// Start reading at soak_test.go.
package soak
