// Package cluster holds no code but tests: three real brokers are one cluster, and lose one of them again and again.
//
//	create a topic through any that lives, write records to three replicas --> acknowledged
//	     ^                                                                         |
//	     +---- it comes back <--------- kill -9, SIGSTOP, an empty directory <-----+
//
// Every topic that was acknowledged must be known to all, whoever was asked for it and whoever led. Every record that was acknowledged must be there
// once, in order, where it was acknowledged; and in the end the logs of all brokers are the same, byte by byte.
//
// And their disks change bits, at one of them, at two, or at all.
//
// Simulated brokers do the same with worse luck, a thousand times as often; these tests meet real sockets, and processes that hang while their kernel
// goes on. server/systest/torture goes on for longer, with a network that fails too.
//
//	HIGHWATER_FAILOVER_KILLS    kills of the active controller (3)    HIGHWATER_FAILOVER_ROUNDS    losses of a replica, in each of five ways (1)
//	HIGHWATER_CLIENTS           other clients that are to be asked how long they wait: kgo, librdkafka, java (none)
//
// Start reading at cluster_test.go for the metadata, at replicas_test.go for records, at rot_test.go for disks.
package cluster
