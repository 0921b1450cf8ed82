// Package wait implements a request purgatory, like Kafka's. It holds each request until its conditions are met, its
// deadline passes or its connection closes.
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
// Invariants:
//
//	W-1  A request ID is parked at most once at a time, and is removed exactly once.
//	W-2  Each call returns its results in parking order; Expire orders by deadline first. (by construction)
//	W-3  Each condition is reported exactly once: as met, as failed, or as unmet when its request is removed.
//
// The package sends no messages, reads no clock and does not inspect payloads.
package wait
