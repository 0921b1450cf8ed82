// Package replica is the replication state machine of one partition replica: its role, the high watermark, follower
// truncation, and ISR shrink and expand.
//
//	         Assign (committed metadata)                   
//	              |                                            |
//	     +--------+---------+                                  v
//	     v                  v                             +----------+
//	+--------+  epoch   +----------+                      | Offline  |
//	| Leader | <------> | Follower | -------------------> | (reason) |
//	+--------+          +----------+                      +----------+
//	     ^                  |
//	     |  FetchState      |  log end (epoch, offset), flushed offset, high watermark
//	     | <--------------- |
//	     |  FetchResponse   |
//	     | ---------------> |  batches | diverging (epoch, end) | error
//
// It is pure and owns no data or timers. It reads the log's offsets and leader epochs, and returns what to append,
// where to truncate and how to respond. The caller performs those actions. In the broker, it is core/replication.
//
// The leader writes an epoch cache entry before the first record of its epoch. Followers fetch records, flush them,
// and report their flushed offset in the next fetch. The leader counts that progress only if the follower's log
// matches its own (KIP-320). It advances the high watermark to the minimum flushed offset in the maximal ISR, the
// union of the committed and the proposed ISR (KIP-497), and only while the committed ISR has at least MinISR
// members. A committed record is therefore on the disk of every electable replica.
//
// The invariants below are checked in production, or enforced by rejecting the request where a peer could violate
// them. REPL1 to REPL17 are separate: they are the rules of the replication protocol.
//
//	R-1  Only an unclean election lowers the high watermark within a process, and
//	     log start <= high watermark <= log end.
//	R-2  Only the leader advances the high watermark, to at most its own flushed offset, and only while
//	     |ISR| >= min(min.insync.replicas, |replicas|).
//	R-3  A leader appends only in its own epoch, beginning at the epoch's start offset.
//	R-4  An incarnation leads only in an epoch granted after its registration, never in one that its log
//	     already contains. (by construction)
//	R-5  The leader epoch and partition epoch of the committed assignment never decrease. (by construction)
//	R-6  A follower's progress counts only with a matching log, the current leader epoch and the follower's
//	     latest broker epoch. (by construction)
//	R-7  A replica never truncates below its high watermark. It goes offline instead, and describes both logs.
//	     It resumes after the next unclean election.
//	R-8  At most one ISR change is in flight, and the maximal ISR applies until it is resolved. (by construction)
//	R-9  A leader proposes a handover only to a replica that has flushed every acknowledged record, and
//	     acknowledges no uncommitted record until that proposal is resolved.
//	R-10  The configuration is complete, and so is the leader's assignment. An epoch has one leader.
//	R-11  A leader leaves a full disk only for members of the ISR that have room and its whole log.
//	R-12  With Config.DetectsRollback, a leader neither appends nor commits while a follower may have committed
//	      records that it lacks. It gives up records of its own epoch only if that is certain.
//	R-13  A replica belongs to one partition. It refuses the assignments, fetches and responses of another.
//	R-14  A leader's log grows only with a call of OnAppended, and a follower's only by the batches that
//	      OnFetchResponse has accepted.
//
// Sources: KIP-101, KIP-279, KIP-320 (epochs and truncation), KIP-207 (latest offset after an election), KIP-497
// (AlterPartition), KIP-841 and KIP-903 (ISR eligibility), KIP-966 (strict min ISR).
//
// Leader election, replica placement and reassignment belong to core/controller.
//
// To use the package in another program, see docs/using/core.md.
//
// Start with replica.go and transition.go. The leader is in leader.go, high_watermark.go, isr_shrink_expand.go and
// join_wait.go; the follower is in follower.go and follower_truncation.go. rollback.go handles restored disks.
package replica
