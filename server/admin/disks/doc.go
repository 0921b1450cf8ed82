// Package disks moves replicas between the directories and shards of each broker, for `cluster log-dirs balance`.
//
//	DescribeLogDirs by shard, Metadata --> Read --> Plan --> Run --> AlterReplicaLogDirs, then wait for the switch
//
// A plan empties the cordoned directories, gives the others equal bytes, and divides each equally among its shards. The
// controller decides whether a move is safe. Package rebalance moves replicas between brokers.
package disks
