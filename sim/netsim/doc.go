// Package netsim simulates TCP connections that delay, fragment or fail to deliver bytes.
//
//	Send --> [buffered: window full] --> [on the wire: segments with arrival times] --> Receive
//	              back-pressure            in order; split and coalesced at any byte
//
// Each direction is a FIFO byte stream without duplicates, gaps or reordering. The package models:
//
//	close       bytes already sent arrive, then EOF; data in the other direction is discarded
//	reset       data in transit is lost in both directions; each side is notified after a delay
//	blackhole   one direction silently stops delivering, even EOF: a half-open connection
//	clog        delivery pauses, so that a request may execute long after its client timed out
//	window      bytes in transit are bounded, so that a stalled reader blocks the writer
//	capacity    with SetFlows, connections share the links of package resource
//
// Every delay and split is a hash of (seed, connection, direction, ordinal), so removing one connection from a run
// does not affect the others. The package has no clock or event queue: the caller schedules Receive at the time
// returned by NextArrival.
//
// Start reading at conn.go.
package netsim
