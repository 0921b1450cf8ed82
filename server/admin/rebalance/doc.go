// Package rebalance evens out the bytes, traffic and leaders of a cluster's brokers and of their shards.
//
//	Read --> Cluster --> NewPlan --> Plan --> Executor.Run --> throttled reassignments, a few at a time
//
// NewPlan is a pure function on top of core/controller/planner. Its plans satisfy these properties, which plan_test.go
// checks:
//
//  1. Every partition keeps its replication factor, and has no replica on an excluded broker.
//  2. Every partition is spread over the racks as evenly as the brokers allow, even if that prevents a balance.
//  3. If racks are no obstacle and partitions are small, every broker ends within the tolerance in bytes.
//  4. Planning again after a plan has run yields no moves.
//
// An Executor keeps no state outside the cluster, so a run can be interrupted and repeated from any machine.
//
// The package does not weigh disk capacity, and does not choose among a broker's disks.
//
// Start reading at plan.go, then execute.go.
package rebalance
