// Package wait holds requests in progress: a Purgatory those that a state machine has received, and Calls those that
// it has sent. A TaskSlot holds a computation that it has passed to another thread.
//
// # Purgatory
//
// A Purgatory, like Kafka's, holds each request until its conditions are met, its deadline passes or its connection
// closes.
//
//	Park(request ID, deadline, payload, conditions)
//	    |
//	    v          partition a: (offset 10, req 1) (offset 12, req 3)    <- Reach(a, 11)
//	Purgatory[T]   partition b: (offset 40, req 1)                       <- Fail(b)
//	    |          deadlines:   (3ms, req 2) (8ms, req 1)                <- Expire(now)
//	    |          connections: c7: req 1, req 2                         <- Drop(c7)
//	    v
//	Resolved (one condition) or Removed (the whole request); the caller responds
//
// A condition is "partition p is committed up to offset x". A request without conditions, such as a long poll, waits
// until the caller removes it with Take.
//
// For an acks=all produce, for example, a caller parks the request with one condition per partition and calls Reach
// whenever a high watermark advances. It responds when a result has Last set, or when Expire returns the request with
// its unmet conditions.
//
// # Calls
//
// Calls gives each outgoing request an ID, and keeps the function that continues with its response.
//
//	Send(request, continuation) --> another state machine --> the owner's Step --> Complete --> continuation
//
// Invariants:
//
//	W-1  A request ID is parked at most once at a time, and is removed exactly once.
//	W-2  Each call returns its results in parking order; Expire orders by deadline first. (by construction)
//	W-3  Each condition is reported exactly once: as met, as failed, or as unmet when its request is removed.
//	W-4  A response passed to Complete belongs to a pending call, and has the type that the call expects.
//	W-5  A TaskSlot has at most one task in flight.
//
// The package reads no clock and does not inspect payloads. Only Send and Compute emit effects.
package wait
