// Package canary implements `highwater canary`, a client that writes and reads a checked sequence through every broker.
//
//	canary.maintain --view--> planner --change--> creates, extends or replaces the topic
//	       |
//	       +-- one probe per partition: write, read back, checker --> results --+--> /metrics
//	                                                                            +--> canary.report --> every broker
//
// Each broker is the preferred leader of one partition. A probe belongs to one partition of one topic ID, and ends when
// the topic is replaced. Brokers keep the latest report for `highwater cluster status`; see server/diagnostics.
//
// Invariants:
//
//	CN-1  A violation follows only from records or a log start offset that a leader has returned, never from a
//	      timeout or an error. (by construction)
//	CN-2  The canary changes nothing but its own topic. (by construction)
//
// It does not move leadership or replicas, so it never works against the controller or an operator.
//
// Start reading at canary.go, then probe.go and checker.go.
package canary
