// Package replog is an example: a replicated log of strings on three nodes, built from Highwater's public core.
//
//	Append, Read --> partition.go   core/replica         the values: ISR, high watermark, truncation
//	                   |      ^
//	         proposals v      | assignments
//	                 metadata.go    core/metadata/raft   which node leads, and which nodes are in the ISR
//	                 voters.go                           which disks vote
//
//	both store in    storage.go     core/log             the offsets and leader epochs of a file
//
// A Node has no goroutine, clock or socket. Its caller supplies the files, carries the messages and passes the time.
// example_test.go does that with real files, and cluster_test.go with simulated ones that can lose power.
//
// A node that has lost any synced data does not start. Once Format has given it a new identity, the others replace its
// vote and copy their logs to it.
//
// It has no snapshots or retention, so its logs only grow; the example of core/metadata/raft has snapshots. It trusts
// its peers.
//
// Start with node.go.
package replog
