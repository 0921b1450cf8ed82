// Package raft elects the leader of one replicated log and says what of it is committed: Raft, in the pull form of KRaft.
//
//	                no leader        a majority would       a majority did
//	Unattached --+-------------> Prospective --------> Candidate --------> Leader
//	Voted -------+                  ^    |                |                  | no majority answers,
//	Resigned ----+      it is silent |    | there is one   |                  | or it is asked to
//	                                |    v                |                  v
//	                                Follower <------------+               Resigned
//
//	A larger epoch makes anybody Unattached, and a vote that is given Voted. Beside them stands the Observer, who is no voter by its
//	log, or lost what it promised: it follows, and never stands.
//
// What each role does with each input is one literal, rules.go. The machine acts on it, and docs/internals/protocol/metadata.md shows it.
//
// It is pure: messages, time and the ends of the log go in, orders come out, in one list. It sees offsets and epochs, never a
// record. Whoever runs it carries out the orders in their order, before the next input; the disk may take its time with some of
// them, and says when it is done (Persisted, LogMoved, Stored).
//
// The life of one election: a follower whose leader is silent asks the others whether they would vote for it. A majority would,
// so it begins an epoch, votes for itself, has both made durable, and only then asks for votes. Who grants one has that made
// durable before the answer leaves. With a majority it leads: it appends the control batch that opens the epoch, and tells
// everybody.
//
// The life of one record: the leader appends it, under its epoch. Followers fetch it, flush it, and fetch again: the offset that
// they ask for says what they have. When a majority has flushed it, and the leader's first record of the epoch, it is committed;
// the answer to the next fetch tells the followers.
//
// The life of one change of the voters: a node fetches as an observer until it has the log. Then the leader is asked to add it, and appends
// a record with the new voters. They are in effect from there on, committed or not, at everybody whose log has the record; and the old ones
// are again where it is cut off. One member changes at a time, so that any majority of the old voters and any of the new ones have a member
// in common.
//
//	log   ... [1 2 3] ....... [1 2 3 4] ........ [1 2 4] ....        each record counts from its own offset on
//	                          4 is added         3 is removed
//
// The life of one snapshot: the log of a leader begins above 0, and a follower asks for less. It is told which snapshot to fetch, does so
// piece by piece, and when all of it is stored, that takes the place of its log.
//
// Laws:
//
//	E-1  The epoch never falls, and a vote that was given in an epoch never changes.
//	E-2  Nothing that was decided under an epoch or a vote leaves before both are durable. (by construction)
//	E-3  Nobody leads an epoch of which its log has records already: a leader that starts again stands again.
//	E-4  The leader's log grows under its own epoch only.
//	E-5  The high watermark never falls, and never lies beyond the log. A leader moves it into its own epoch, or not at all.
//	E-6  A voter that lost its hard state neither votes, nor stands, nor counts for the high watermark.
//	E-7  Nobody cuts its log below the high watermark that it knows: the machine halts, and names both logs.
//	E-8  A pre-vote changes nothing at who is asked.
//	E-9  A voter's own vote and its own records count like those of others: when they are durable.
//	E-10  Every message has its row in the table.
//	E-11  The voters change by one, at a leader that has committed a record of its own epoch and the change before.
//	E-12  A snapshot stands for what is committed, and reaches up to the log's start at least.
//
// Sources: Ongaro, Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014), and Ongaro's thesis; KIP-595 (the pull
// form), KIP-630 (snapshots), KIP-853 (directory ids, changes of the voters), KIP-996 (pre-vote).
//
// What it does not do: send, read or write anything; hold fetches back until there is something to tell (the caller may, and gives
// the same Fetch to Receive again); make a snapshot, or read one; know addresses.
//
// Start reading at rules.go and raft.go, then receive.go. election.go, leader.go and follower.go are what the table's words mean;
// change.go is how voters change, snapshot.go how a log gets another start; epoch.go is how roles change, output.go how orders wait for the disk. world_test.go runs a few machines over a bad network,
// walk_test.go at random, exhaustive_test.go through every history that is short enough.
package raft
