// Package coordinators checks every step of the group coordinators, the transaction coordinators and the share
// managers against the rules of the Kafka protocol.
//
//	state before a step, and its request --rules--> the response that is due, and the changes that are allowed
//	state after the step, and the response, whenever it is sent <--compared
//
// A coordinator handles one request at a time, so its state before a step decides whether the sender is current. The
// checks therefore hold whether or not the request is late, the clocks are right or the coordinator has been replaced.
// They are of nine kinds:
//
//	fencing       A request that is outdated in any one operand is rejected and changes nothing. No other is.
//	lifetimes     A member, offset, transaction, transactional ID, lock or backoff lasts for its configured time.
//	descriptions  A response that describes or lists the state agrees with it.
//	loading       A new coordinator starts from a state that its predecessor had at or after its last commit.
//	              A replay of the committed records gives the state in memory, also without a failover (shadow.go).
//	progress      A join, a heartbeat or a timeout advances a rebalance as far as it can. Assignments are complete,
//	              balanced and sticky, and each member learns its own.
//	delivery      A share group acquires the records that a read shows, and its responses and dead letters match them.
//	order         Of the offsets committed for a partition, with or without transactions, the last one written counts.
//	saving        A share partition sends every change to its coordinator without waiting for another request.
//	responses     Every request gets a response within a bound.
//
// Each operand of a fencing rule has a probe named fencing/*, which shows that it was the reason for a rejection. The
// erratic clients of package workload provoke them.
//
// The package does not check what clients make of the responses: package check does.
//
// Start reading at checker.go, then group_requests.go and group_changes.go.
package coordinators
