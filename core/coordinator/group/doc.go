// Package group is the group coordinator: membership and committed offsets. A Coordinator is the coordinator.State of
// one partition of __consumer_offsets, and writes Kafka's record formats (records.go).
//
//	Coordinator --> group --+--> offsets: committed, and staged in open transactions
//	                        +--> membership: classicGroup, consumerGroup, streamsGroup or shareGroup
//
// A request changes memory and writes its records in one step. Its response waits until all records written so far
// are committed (CO-3), so a client acts only on state that the next coordinator will load. Timers are not stored:
// after a load, every member gets a full session.
//
// # Classic groups
//
// In a classic group (classic*.go) all members rejoin on every change, and one of them computes the assignment.
//
//	Empty --join--> PreparingRebalance --all joined, or timeout--> CompletingRebalance --leader syncs--> Stable
//	  ^               |      ^                                              |                              |
//	  +--no members---+      +----------- a member joins, changes, leaves or times out --------------------+
//
// The group is one record. It is stored when the group becomes Stable or Empty, and when a static member gets a new
// ID. A rebalance in progress is otherwise not durable: the next coordinator loads the last stored generation, and
// the members join again.
//
// # KIP-848 groups
//
// In a KIP-848 group (incremental*.go, consumer*.go) each change increases the group epoch. A later heartbeat makes the
// coordinator compute a target for every member (assignor.go), which brings the assignment epoch up to the group epoch.
// Each member then converges on its own, one step per heartbeat:
//
//	           its target lacks partitions that it owns
//	stable  ---------------------------------------------->  revoking (keeps its epoch)
//	 ^  |                                                        | it reports that it has released them
//	 |  +--otherwise--> gets the assignment epoch, and  <--------+
//	 |                  the free partitions of its target <------+
//	 |                       |                |                  | another member releases one
//	 +------all were free----+                +--otherwise--> unreleased
//
// Every step is stored. A member that misses its session or rebalance timeout is removed, which frees its partitions.
// A group changes type when the first KIP-848 member joins and when the last one leaves (migration.go). In between, it
// serves its classic members too (consumer_classic.go).
//
// # Streams groups
//
// A streams group (streams*.go) is the same state machine with tasks in place of partitions. It also stores the
// topology of its application, from which core/coordinator/streams derives the tasks and the internal topics to create.
// A task is active on one member, and may be a standby on members of other processes. A member changes the role of its
// task in one step.
//
// # Share groups
//
// A share group (share*.go) stores its epoch, its members, and the snapshots that core/coordinator/share saves for each
// partition. Its assignment is computed again after a load. A partition's leader gets a new token when it loads a
// snapshot, and only saves with the latest token are accepted.
//
// # Offsets
//
//	OffsetCommit ----------------------------------------------------> committed --delete or expiry--> tombstone
//	TxnOffsetCommit --verified--> staged --+--commit marker----------------^
//	                                       +--abort marker, or overwritten by a later record--> discarded
//
// A group without members has no timer. One periodic pass per partition deletes expired offsets, and then the groups
// that have nothing left (expiry.go).
//
// Invariants:
//
//	G-1   A coordinator receives only the requests that it handles.
//	G-2   Replaying the log, compacted or not, reproduces every offset, and every group as it was last stored.
//	G-3   A group with members accepts commits only from a member of the current generation or epoch, or from one
//	      that has owned the partitions since the epoch that it names.
//	G-4   The members of a classic group always have a protocol in common.
//	G-5   A member gets a partition or an active task only after its last owner released it or was removed. It gets
//	      a task only while no other member of its process has that task in any role.
//	G-6   An offset in a transaction is written only if a marker will follow it, and is invisible until that commits.
//	G-7   A static member receives a new member ID only once the stored group no longer has its old one.
//	G-8   A share group's snapshot is replaced only by a later one from the leader that loaded it last.
//	      (checked by group-fencing)
//	G-9   An OffsetFetch with RequireStable reflects every commit that completed before it, on any coordinator.
//	G-10  A static member is told that another process has its instance ID only after a write commits.
//	G-11  A classic group changes state only as in the diagram, or is converted from a KIP-848 group. Its counts of
//	      joined and unsynced members are exact, and no SyncGroup waits during the join phase.
//	G-12  A target assignment gives each partition of a subscribed topic to exactly one of its subscribers.
//	G-13  Only the current membership of an existing group writes its records, and a deleted group has no staged
//	      offsets.
//	G-14  The lookup tables and totals of a group cover exactly its members and offsets.
//	G-15  An offset follows its topic into the trash and out of it, and never replaces that of another stored topic.
//	G-16  The targets of a streams group have each task once as active, and at most once in each process.
//	G-17  A change between the classic and the KIP-848 type reuses no generation or epoch, so a member that joins
//	      again with its old ID cannot commit under its earlier membership. (checked by group-assignment)
//	G-18  A copied start offset fences the partition's leader. After it, a share group is ahead of that offset only
//	      by what it has finished in this cluster since an earlier copy of the same mirror.
//	G-19  With the reset policy "latest", a share group starts at the beginning of a partition that it knows to be
//	      newer than its subscription. (by construction)
//
// Stored epochs and assignments come from a disk, so the package asserts nothing about their values. It does not
// replicate or retry writes (core/coordinator), authorize requests, or track the records of share groups
// (core/coordinator/share).
//
// Start reading at coordinator.go, then offsets.go, classic_join.go and reconcile in incremental_heartbeat.go.
package group
