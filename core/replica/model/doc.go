// Package model is a bounded model checker for the replication rules, for one partition with three replicas. It
// contains only tests, and shares no code with core/replica, which implements the same rules.
//
//	      controller: a sequence of assignments
//	    /       |        \        each broker applies them in order, with any delay
//	   v        v         v
//	+-----+  +-----+   +-----+    a log in memory and on disk,
//	|  A  |  |  B  |   |  C  |    a high watermark,
//	+-----+  +-----+   +-----+    and, on the leader, follower progress
//	   ^        | fetch   |
//	   +--------+---------+
//
// The model is deliberately naive, to be read alongside docs/internals/protocol/replication.md. Each safety rule can
// be omitted, and the search must then find a counterexample; testdata/counterexamples.txt lists them. Rules that are
// not needed for safety are listed separately.
//
// Start with rules_test.go and world_test.go (state and invariants), then leader_test.go, follower_test.go and
// controller_test.go. step_test.go enumerates the transitions, and search_test.go explores them.
package model
