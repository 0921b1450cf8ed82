// Package event defines the inputs and outputs of the core's state machines, and the identifiers they share.
//
//	       events                                  effects
//	requests, disk completions,            disk operations, responses,
//	ticks, internal messages               internal messages, halt
//	         |                                      ^
//	         v                                      |
//	      Event --------> Step(ev, out) --------> Buf of Effect
//
// An Event reports something that happened and carries the time at which the I/O layer (the server or the simulator)
// observed it. An Effect is an action for the I/O layer to perform. State machines emit effects only through the
// methods of Buf, which keeps them in order; the same list serves as the trace of a run.
//
// Invariants:
//
//	V-1  Every disk effect has a unique IOID and is completed by exactly one KindIODone event with that ID.
//	V-2  The I/O layer may execute effects in any order. A state machine never has two overlapping or
//	     order-dependent operations in flight on one file.
//	V-3  The bytes of an Event are valid only during the Step, unless the field documents a transfer of ownership.
//	     (by construction)
//	V-4  The bytes of a disk effect do not change until it completes. The bytes of a response never change, unless
//	     they are in a Buffer, which may be reused after the response is sent.
//	V-5  Each RequestID gets exactly one response.
//	V-6  A Buffer is released once, with its last reference. It is neither accessed nor dropped after that.
//	V-7  Messages from one worker to another are delivered in order, exactly once. There is no ordering between
//	     different pairs of workers. (by construction)
//
// Start reading at event.go, effect.go and file.go. descriptor.go and the api_*.go files define client requests;
// messages.go defines messages within a broker; peers.go, replicas.go and quorum.go define requests between brokers.
package event
