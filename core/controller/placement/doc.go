// Package placement chooses the brokers of new partitions.
//
// The partitions of a topic go round-robin to the shards (metadata.HashShard), so a partition has the same shard number
// on all brokers with equally many shards, and two brokers need only one connection per shard. A Placer takes that as
// given, and chooses the brokers so that each shard of each broker gets its share
// (docs/internals/design/cluster.md#placement).
//
// In order of precedence:
//
//  1. A partition spans as many racks as possible (KIP-36).
//  2. The leaders of a topic are even over the shards and over the brokers.
//  3. The second replicas of the partitions that a shard or a broker leads are even over the other brokers, because
//     they become the leaders when it fails. Where that leaves a shard a choice, its other topics count too.
//  4. The replicas of a topic are even over the shards and over the brokers.
//  5. The same holds for all topics together, which matters if they are small.
//
// Counting other topics in goal 3 costs a single topic some evenness in a failover. Giving them precedence would
// double what one broker inherits after brokers have been added.
//
// The package moves no existing replica (package planner does), and knows nothing about sizes or traffic.
//
// Start reading at placer.go.
package placement
