// Package heal decides how the active controller repairs and balances the cluster without an operator (ADR 0086).
//
//	metadata image ----> Outages (every broker) --.
//	                                              v
//	load reports ------> Healer (active controller): one pass per report of its own broker
//	                       1. replace a lost voter          4. replace lost replicas      \
//	                       2. mark or clear slow brokers    5. relieve filling disks       > core/controller/planner
//	                       3. withdraw hopeless moves       6. balance, if enabled        /
//	                              |
//	                              '--> records from core/controller, audit entries, event.HealingStatus
//
// A pass derives what to do from the committed image. A move is an ordinary reassignment that carries its cause, which
// throttles it and tells it from an operator's. A new controller therefore continues where the previous one stopped.
// It loses only measurements, and the holds that keep a partition from moving again soon.
//
// These properties hold by construction, and the simulator checks them (sim/check/healing.go):
//
//   - A replica is replaced only if its broker is unregistered, or it has been down for the timeout.
//   - A move keeps the replication factor, and removes a replica only when all others are in sync.
//   - No move starts while healing is paused, on a partition that an operator is reassigning, or toward a disk that it
//     would fill.
//   - A voter change never lowers the number of failures that the quorum survives.
//
// The package elects no unclean leader, unregisters no broker, and moves no replica between the disks of one broker.
//
// Start with healer.go, then replace.go.
package heal
