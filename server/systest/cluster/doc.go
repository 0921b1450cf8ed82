// Package cluster tests a cluster of three real brokers under repeated failures.
//
//	create topics through a live broker, produce to three replicas --> acknowledged
//	     ^                                                                  |
//	     +---- broker rejoins <---- kill -9, SIGSTOP, wiped directory <-----+
//
// Every acknowledged topic must be known to all brokers. Every acknowledged record must be present once, in order, at
// its acknowledged offset. At the end, all replicas must be byte-identical. Other tests flip bits on one, two or all
// three replicas.
//
// The simulator covers far more schedules; these tests add real sockets and hung processes. server/systest/torture
// runs longer and adds network faults.
//
// The flags -kills, -rounds and -clients set the size of the failover measurements.
//
// Start reading at cluster_test.go for metadata, replicas_test.go for records and repair_test.go for corruption.
package cluster
