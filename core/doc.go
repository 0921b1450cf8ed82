// Package core has no code of its own. Its subpackages hold Highwater's logic as pure, deterministic state machines,
// which the server and the simulator both run. From the lowest layer to the highest:
//
//	event  invariant  mutant      events and effects, invariant checks, mutation testing
//	rand  wire                    deterministic random numbers, Kafka's primitive encodings
//	record  quorum  timer         record batches, majority arithmetic, deadlines and backoff
//	dirlayout                     the encoding of a broker's directories and shards
//	fair                          the share of a pool that one principal may hold
//	log  journal                  per-partition log state, the write-ahead log
//	producer  wait                idempotent producer state, requests in progress
//	compact  tier                 log compaction decisions, tiered storage
//	store                         journal, segments, checkpoints and hard state on disk
//	replica  raft  metadata       partition replication, the metadata quorum, the metadata image
//	acl                           authorization of client requests
//	shard  metalog                the partitions of one worker, the stored metadata log
//	controller  lifecycle         cluster decisions, broker registration
//	coordinator  group            state machines on internal topics, consumer groups
//	streams                       topologies and task assignment of Kafka Streams applications
//	txn  relay                    the transaction coordinator and the routing of its messages
//	share  mirror                 record locks of share groups, copies of topics from other clusters
//	heal  planner                 self-healing, and the choice of brokers for replicas
//	failback                      where a former source is truncated to become a copy of its standby
//	backup                        the consistent cut of a backup, which a client runs
//	router                        fans client requests out to shards
//	broker                        composes all of the above
//
// Only tests use coretest (fuzzing checks, golden files, test sizes and an in-memory disk) and replica/model (a
// model of the replication protocol).
//
// Core code uses no goroutines, clocks, files, sockets, map iteration or unseeded randomness. purity_test.go enforces
// this, and arch_test.go defines the allowed imports.
package core
