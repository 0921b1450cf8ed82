// Package replog is an example: a replicated log of strings on three nodes, built from Highwater's public core.
//
//	Append, Read --> partition.go   core/replica         the values: ISR, high watermark, truncation
//	                   |      ^
//	         proposals v      | assignments
//	                 metadata.go    core/metadata/raft   which node leads, and which nodes are in the ISR
//
//	both store in    storage.go     core/log             the offsets and leader epochs of a file
//
// A Node has no goroutine, clock or socket. Its caller supplies the files, carries the messages and passes the time.
// example_test.go does that with real files, and cluster_test.go with simulated ones that can lose power.
//
// It has no snapshots, retention or changes of membership, so its logs only grow. It trusts its peers, and assumes that
// a disk keeps what it has synced.
//
// Start with node.go.
package replog
