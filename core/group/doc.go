// Package group is the group coordinator: membership and committed offsets. A Coordinator is the coordinator.State of
// one partition of __consumer_offsets, and writes Kafka's record formats (records.go).
//
// In a classic group (classic*.go) all members rejoin on every change, and one of them computes the assignment. The
// group is stored when it becomes Stable or Empty, and when a static member gets a new ID.
//
//	Empty --join--> PreparingRebalance --all joined, or timeout--> CompletingRebalance --leader syncs--> Stable
//	                        ^------------- a member joins, changes, leaves or times out -------------------+
//
// In a KIP-848 group (consumer*.go) each change increases the group epoch, and the coordinator computes a target for
// every member (assignor.go). Each member then converges on its own: it releases the partitions that it loses, moves to
// the new epoch, and gets each new partition once it is free. Every step is stored. A group changes type when the first
// KIP-848 member joins and when the last one leaves (migration.go).
//
// A share group (share*.go) stores its members, and the snapshots that core/share saves for each partition.
//
// A group without members has no timer. One periodic pass per partition deletes expired offsets (expiry.go).
//
// Invariants:
//
//	G-1  A coordinator receives only the requests that it handles.
//	G-2  Replaying the log, compacted or not, reproduces every offset, and every group as it was last stored.
//	G-3  A group with members accepts commits only from a member of the current generation or epoch, or from one
//	     that has owned the partitions since the epoch that it names.
//	G-4  The members of a classic group always have a protocol in common.
//	G-5  In a KIP-848 group, a member gets a partition only after its last owner released it or was removed.
//	G-6  An offset in a transaction is written only if a marker will follow it, and is invisible until that commits.
//	G-7  A static member receives a new member ID only once the stored group no longer has its old one.
//	G-8  A share group's snapshot is replaced only by a later one from the leader that loaded it last.
//	     (checked in simulation)
//	G-9  An OffsetFetch with RequireStable reflects every commit that completed before it, on any coordinator.
//	G-10  A static member is told that another process has its instance ID only after a write commits.
//
// Start reading at coordinator.go, then offsets.go and classic_join.go.
package group
