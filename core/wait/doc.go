// Package wait holds requests in progress: a Purgatory those that a state machine has received, and Calls those that
// it has sent. A TaskSlot holds a computation that it has passed to another thread.
//
// # Purgatory
//
// A Purgatory holds each request until its owner takes it, its deadline passes or its connection closes.
//
//	Park(request ID, deadline, payload)
//	    |
//	    v          requests:    req 1, req 2, req 3          <- Take(req 3)
//	Purgatory[T]   deadlines:   (3ms, req 2) (8ms, req 1)    <- Expire(now)
//	    |          connections: c7: req 1, req 2             <- Drop(c7)
//	    v
//	Removed; the caller responds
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
//	W-4  A response passed to Complete belongs to a pending call, and has the type that the call expects.
//	W-5  A TaskSlot has at most one task in flight.
//
// The package reads no clock and does not inspect payloads. Only Send and Compute emit effects.
package wait
