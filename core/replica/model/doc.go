// Package model tries out the rules of replication: every history within some bounds, for one partition with three replicas. It has no
// code but tests, and shares none with core/replica, which keeps the same rules.
//
//	      controller: assignments, one behind the other
//	    /       |        \        each broker adopts them in order, and late
//	   v        v         v
//	+-----+  +-----+   +-----+    a log in memory and one on the disk,
//	|  A  |  |  B  |   |  C  |    a high watermark,
//	+-----+  +-----+   +-----+    and what a leader knows of the others
//	   ^        | fetch   |
//	   +--------+---------+
//
// It is written naively, to be read beside docs/internals/protocol/replication.md. Every rule can be left out: then the search must find how a record is
// lost, and testdata/without.txt tells each of these stories in words. A rule whose absence harms nobody is said to be one.
//
// Start reading at rules_test.go; world_test.go has what there is, and the laws; then leader_test.go, follower_test.go and
// controller_test.go. step_test.go lists what can happen, and search_test.go looks at all of it.
package model
