// Package active implements the active controller: the state machine with which the leader of the metadata quorum
// decides requests, tracks the liveness of brokers and changes the voter set. core/controller makes each decision. This
// package chooses when to make it, commits its records, and responds.
//
//	Submit -------> queue ----+                          +--> Quorum.Append --> committed --> Input.Image
//	                          +--> round: decisions on --+                                        |
//	OnHeartbeat --> sessions -+    a draft image         +--> responses, held until then ---------+--> Owner.Respond
//
// Every broker has a Controller, and polls it whenever the quorum, the image or the time may have changed. When the
// broker wins an election, the Controller starts with an empty epochState, and waits until the image includes the whole
// log. It then works in rounds, one at a time (round.go). A round does the following, in this order:
//
//   - It purges expired topics (trash.go).
//   - It fences silent brokers, and unfences those that have returned (sessions.go, fencing.go).
//   - It moves leaderships off brokers that shut down (controlled_shutdown.go), off failed disks (disk_failures.go) and
//     off broken links (links.go), and restores preferred leaders (leader_rebalance.go).
//   - If it has no records so far, it may hold unclean elections, change the voter set (voters.go), heal the cluster
//     (healing.go) or add replicas to internal topics.
//   - It decides queued requests (requests.go).
//
// In a large cluster, a decision runs as a task on another thread, and the round waits for it
// (docs/internals/design/io.md#tasks). When the broker stops leading, the requests of an uncommitted round fail with an
// unknown outcome, and queued ones are returned for another controller to decide.
//
// Invariants:
//
//	AC-1  A Controller is started once, before its first Input. Every Input has an image, and the leader's image has
//	      no record beyond the end of its log.
//	AC-2  The local broker passes on its own registration, load and shutdown only while it leads the quorum.
//	AC-3  The local broker passes on its own load and shutdown only while it is registered.
//	AC-4  Every request that reaches a decision has a handler.
//	AC-5  At most one round is open, and it begins only when the image includes the whole log and the current epoch.
//	      So no decision depends on an earlier round that might fail to commit.
//	AC-6  A round's responses report success only after all its records are committed. In a cluster, a round with
//	      responses but no records commits a no-op, unless it is a voter change.
//	AC-7  No session, queued request or decision of one quorum epoch is used in another.
//	AC-8  A process replaces a remote broker that is not fenced only if it has responded at that broker's address, and
//	      the broker's heartbeats have ended. (by construction)
//
// The package does no I/O and applies no committed record. core/broker does both, forwards requests to the leader, and
// sends heartbeats, probes and load reports.
//
// Start with the Example and controller.go, then read round.go, sessions.go and fencing.go. The scripts in testdata
// show further scenarios.
package active
