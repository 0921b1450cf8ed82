// Package replication keeps the replicas of one shard on their store. It alone creates, appends to, commits, trims,
// truncates and deletes a partition's log. Package replica has the rules for one replica, and this package applies them
// to the disk and the network. It corresponds to Kafka's Partition, replica fetchers and AlterPartitionManager.
//
//	        leader                                                follower
//	Append --> store --flush--> PollFlushes
//	  |                             |
//	  +--> EndTurn --------------- ReplicaFetched ----------> OnFetchResponse --> store: append or truncate
//	                                |                                               | flush
//	       OnFetch <-------------- ReplicaFetch ------------- EndTurn <-------- PollFlushes
//	          |                     |
//	          +--> high watermark <-+--> Owner.OnProgress
//
//	       OnTick --- AlterPartition --> controller --- committed metadata --> Assign, on every replica
//
// A partition's life is Add, any number of Assign, and Remove. While it leads, its [Owner] may Append, Trim and
// Restart. Each operation does its own follow-up, and reports to the Owner what clients may be waiting for.
//
// In each step, the caller of a [Set]:
//  1. calls Begin, and passes the event to the store, OnTick, OnFetch, OnFetchResponse or OnAlterPartitionReply;
//  2. passes on the store's progress with PollFlushes, OnRead, ResumeAppend, ResumeAssignments and PollRepairs. These
//     are separate so that the caller decides who gets freed journal space first;
//  3. ends a turn with store.EndTurn, the calls of step 2 again, and EndTurn.
//
// Invariants, which share their numbers' prefix with those of package shard:
//
//	H-6  The start of a leader epoch is journaled before the first batch of that epoch.
//	H-7  A trim removes only committed records, and a log start offset is reported only once it is durable.
//	H-11  A follower's position is applied once, on arrival, under the epoch in which it was reported. The
//	     cached copy is never applied again. (by construction)
//	H-15  A replica leads or follows only after it has discarded the records that its assignment truncates.
//	H-16  The counts of roles include every change of a role or an assignment, so no led partition misses an
//	     ISR check.
//	H-19  A partition is added once to a Set with an open store, keeps that store, gets only its own
//	     assignments, and is not changed after its removal.
//	H-20  An owner appends to, trims or restarts only a log that it leads.
//	H-21  A leader's log or producer state is replaced only while the leader is suspended.
//	H-22  Every completed read and every decision of the controller belongs to a request in flight.
//	H-30  Fetched records wait for the store only while their partition is being fetched.
//
// The package knows no client request, remote storage, mirror or deleted topic; package shard has those. It does not
// elect leaders. It copies producer state and compaction marks, because a follower needs them to lead, but it neither
// validates batches nor compacts.
//
// Start with the Example, partition.go, assign.go and append.go. Then read:
//   - session.go, leader.go, admission.go and isr.go, for the leader
//   - fetcher.go, fetcher_apply.go and truncate.go, for the follower
//   - repair.go and compare.go, for damaged or mismatched logs
package replication
