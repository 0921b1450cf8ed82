// Package planner decides which brokers should hold each partition. Self-healing, continuous balancing and the
// commands that drain and rebalance brokers all use it.
//
//	Cluster --> New --> Planner --+-- Replace, Relieve, Spread: one replica ----+--> Replicas, Usage
//	                              '-- Balance: racks, bytes, shards, leaders ---'
//
// A Planner holds an assignment in memory and changes it one replica at a time, so each choice accounts for the
// earlier ones. The same calls on the same input give the same result. The tests here and in server/admin/rebalance
// check these properties:
//
//  1. Every partition keeps its replication factor.
//  2. No replica moves to a broker that is closed, or to a disk without room for it.
//  3. Only Replace makes a partition depend more on one rack, and only if it has no other choice.
//  4. After an unlimited Balance, every partition is spread over the racks as evenly as the brokers allow. If racks are
//     no obstacle and partitions are small, every broker is within the tolerance.
//  5. Balancing again moves nothing.
//  6. If partitions are alike and racks are equal, no shard leads or stores over a quarter more than its share after an
//     unlimited Balance, apart from rounding.
//
// The package starts no reassignment, and does not choose among a broker's disks.
//
// Start reading at planner.go, then balance.go and groups.go.
package planner
