// Package heal decides how the active controller repairs and balances the cluster without an operator
// (docs/internals/design/cluster.md#self-healing).
//
//	metadata image ----> Outages (every broker) --.
//	                                              v
//	load reports ------> Healer (active controller): one pass per report of its own broker
//	                       1. replace or spread voters      4. replace lost replicas      \
//	                       2. mark or clear slow brokers    5. relieve filling disks       > core/controller/planner
//	                       3. withdraw or redirect moves    6. spread over racks; balance /
//	                              |
//	                              '--> records from core/controller, audit entries, event.HealingStatus
//
// A pass derives what to do from the committed image. A move is an ordinary reassignment that carries its cause, which
// throttles it and tells it from an operator's. A new controller therefore continues where the previous one stopped.
// It loses only measurements, and the holds that keep a partition from moving again soon.
//
// Invariants, in addition to C-16 of core/controller, by which a move keeps the replication factor and leaves an
// operator's reassignment alone:
//
//	HL-1  A pass changes a partition at most once, since each change is derived from the same image.
//	HL-2  A partition gains a replica only while it has a leader and healing is not paused, and only on a broker
//	      that is fit for new replicas.
//	HL-3  A move gives up an original replica only if that is lost, or if the partition has no hold and at most
//	      one replica out of sync. Lost means that the broker is unregistered, or that the replica has been down
//	      or has not advanced for the timeout.
//	HL-4  A voter change never lowers the number of failures that the quorum survives: it adds an observer that is
//	      caught up, or removes from an even number a lost voter, or a surplus one while all are caught up.
//	      None happens while healing is paused.
//	HL-5  A move removes a replica only when all others are in sync. (checked by healing-keeps-copies)
//	HL-6  No move starts toward a disk that it would fill. (checked by healing-cautious)
//	HL-7  No move starts off a replica that may have diverged, and none drops an incomplete copy
//	      while the leader is missing or has reported damage.
//	HL-8  A move that is started for the sake of racks raises the partition's spread over them.
//	HL-9  A broker is demoted only for a lasting symptom, and not while healing is paused.
//
// The simulator checks the outcomes in sim/check/healing.go.
//
// The package elects no unclean leader, unregisters no broker, and moves no replica between the disks of one broker.
//
// Start with healer.go, then replace.go.
package heal
