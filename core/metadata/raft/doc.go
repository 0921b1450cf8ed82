// Package raft implements leader election and commitment for one replicated log: Raft, in KRaft's pull-based form.
//
//	             election timeout       pre-vote won        vote won
//	Unattached --+-------------> Prospective --------> Candidate --------> Leader
//	Voted -------+                  ^    |                |                  | majority lost,
//	Resigned ----+    fetch timeout |    | leader found   |                  | or Resign
//	                                |    v                |                  v
//	                                Follower <------------+               Resigned
//
// A higher epoch moves any voter to Unattached, and granting a vote moves it to Voted. An Observer is a node that is
// not a voter according to its log, or that lost its hard state. It fetches but never runs for election.
//
// The table in rules.go defines how each role handles each input. It drives the state machine and is rendered in
// docs/reference/raft-rules.md.
//
// The state machine is pure: it takes messages, time and log offsets, and returns a list of outputs. It never sees
// records. The caller applies the outputs in order before the next input, and reports the completion of disk
// operations with Persisted, LogChanged and PieceStored.
//
// Election: a follower whose leader has timed out requests pre-votes. With a majority it starts a new epoch, votes
// for itself, persists both, and only then requests votes. A voter persists its vote before responding. The winner
// appends a LeaderChange control batch and sends BeginQuorumEpoch to all voters.
//
// Replication: the leader appends a record in its epoch. Followers fetch it, flush it and fetch again, so the fetch
// offset is the acknowledgement. The record is committed when a majority has flushed both it and the first record of
// the leader's epoch. Followers learn the high watermark from the next fetch response.
//
// Membership: a new node fetches as an observer until it has caught up. AddVoter then makes the leader append a
// voters record, which takes effect on each node as soon as it is in that node's log, committed or not. Truncating
// the record restores the previous set. One member changes at a time, so old and new majorities always overlap.
//
//	log   ... [1 2 3] ....... [1 2 3 4] ........ [1 2 4] ....        each set applies from its record's offset
//	                          4 is added         3 is removed
//
// Snapshots: a follower that fetches below the leader's log start offset receives a snapshot ID. It downloads the
// snapshot in pieces and then replaces its log with it.
//
// Invariants:
//
//	E-1  The epoch never decreases, and the vote cast in an epoch never changes.
//	E-2  No output is released before the epoch and vote that it depends on are durable. (by construction)
//	E-3  A node never becomes leader of an epoch that its log already has records of: a restarted leader must
//	     win a new election.
//	E-4  The leader appends only in its own epoch.
//	E-5  The high watermark never decreases or exceeds the log end. A leader only advances it into its own epoch.
//	E-6  A voter that lost its hard state does not vote, run for election, or count toward the high watermark.
//	E-7  A node never truncates below its high watermark. It halts instead, and describes both logs.
//	E-8  A pre-vote request does not change the receiver's state.
//	E-9  A voter's own vote and own records count only once they are durable, like those of other voters.
//	E-10  Every message type has a row in the rules table.
//	E-11  The voter set changes by one member at a time, and only after the leader has committed a record of its
//	      own epoch and the previous change.
//	E-12  A snapshot covers only committed records, and extends at least to the log start offset.
//	E-13  The configuration, the hard state and each voter set are complete, and the log matches its snapshot.
//	E-14  With Config.DetectsRollback, a node whose majority depends on voters that have just started runs for
//	      election only after it has heard the remaining voters, or has waited for them. (by construction)
//
// Sources: Ongaro, Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014), and Ongaro's thesis;
// KIP-595 (pull-based replication), KIP-630 (snapshots), KIP-853 (directory IDs, voter changes), KIP-996 (pre-vote).
//
// The caller is responsible for I/O, addresses, snapshot contents and long polling (see RetryFetch).
//
// To use the package in another program, see docs/using/core.md and example_test.go.
//
// Start with rules.go, raft.go and receive.go. The table's actions are in election.go, leader.go, follower.go and
// snapshot.go. membership.go changes the voter set, transition.go changes roles, and output.go holds outputs until
// the hard state is durable. world_test.go is the test cluster, which random_walk_test.go drives randomly and
// exhaustive_test.go through every bounded history.
package raft
