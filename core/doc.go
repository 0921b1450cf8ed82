// Package core has no code of its own. Its subpackages hold Highwater's logic as pure, deterministic state machines,
// which the server and the simulator both run.
//
// The basics:
//
//	event  invariant  mutant   events and effects, invariant checks, mutation testing
//	record  wire               record batches, the encodings of other data
//	rand  timer  wait          deterministic random numbers, deadlines and backoff, requests in progress
//	fair  quorum               the share of a pool that one principal may hold, majority arithmetic
//	flow                       the pace of writes, replica fetches and bulk traffic
//	fetchsize  recent          the size of responses on a slow link, the latest events of one kind
//
// The log and its replication:
//
//	log                        per-partition log state
//	  producer  compact  tier    idempotent producers, compaction, tiered storage
//	store                      segments, checkpoints and hard state on disk
//	  journal                    the write-ahead log
//	replica                    the rules for one replica of a partition
//	replication                the replicas of one worker, on their store and the network
//	shard                      the client requests to those replicas
//
// The metadata:
//
//	metadata                   records and the image that they build
//	  raft  metalog  dirlayout   the quorum, the stored log, the encoding of directories and shards
//	controller                 cluster decisions
//	  active                     the quorum leader: request queue, rounds, broker sessions, fencing, voter changes
//	  placement  planner         the choice of brokers for new replicas, and for those that move
//	  heal  trash                self-healing, the order of early purges
//	acl                        authorization of client requests
//
// Coordinators and copies:
//
//	coordinator                state machines on internal topics
//	  group  streams  share      groups, the tasks of Kafka Streams applications, record locks
//	  txn  relay                 transactions and the routing of their messages
//	mirror                     copies of topics from other clusters
//	  failback                   where a former source is truncated to become a copy of its standby
//	backup                     the consistent cut of a backup, which a client runs
//	clusterstate  autocreated  the state that each recovery carries, the empty topics that it may replace
//
// The broker:
//
//	router                     fans client requests out to shards
//	broker                     composes all of the above
//	  lifecycle                  registration and fencing
//	  metastore                  which copy of the metadata store a start uses
//
// Only tests use coretest (fuzzing checks, golden files, test sizes, expected violations and an in-memory disk) and
// replica/model (a model of the replication protocol).
//
// Core code uses no goroutines, clocks, files, sockets, map iteration or unseeded randomness. purity_test.go enforces
// this, and arch_test.go defines the allowed imports.
package core
