// Package streams derives the topics and tasks of a Kafka Streams application from its topology, and assigns the tasks
// to the members of its group (KIP-1071). It has no state; core/coordinator/group calls it.
//
//	event.Topology --NewTopology--> Topology --Resolve(metadata image)--> Layout --Assign(members)--> tasks per member
//	                 (validation)                                           |
//	                                                                        +--> a status, and the topics to create
//
// A task is a subtopology and a partition number. To share the reconciliation of KIP-848, a task in one role, active or
// standby, is represented as an event.TP whose topic ID is a Key.
//
// Assign guarantees the following, which core/coordinator/group asserts as G-16:
//
//   - Every task is active on exactly one member. The members' numbers of active tasks differ by at most one, in
//     total and in each subtopology.
//   - A task with a changelog has the configured number of standbys, as far as there are processes. No process has a
//     task twice.
//
// Like Kafka 4.4, the package assigns no warm-up tasks, and supports no patterns for source topics.
//
// Start reading at topology.go, then layout.go and assign.go.
package streams
