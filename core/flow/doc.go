// Package flow shares a broker's links and disks without knowing their capacity. Every limit in it follows a measured
// delay, so an operator configures no rate (ADR 0143, ADR 0163).
//
//	producers --> Queue --> Window, one for each follower --> Path --> follower's disk
//	              takes     bounds the bytes that are           sizes the fetches
//	              turns     not yet committed                   in flight
//	                           |
//	                           | commits are delayed
//	                           v
//	history, copies, uploads, mirrors --> Limiter of each shard, with a rate from the broker's Controller
//
// The order of priority is: the quorum and heartbeats, which nothing here limits; commits and consumers at the end of
// the log; and bulk traffic. A network has no such order, so the broker keeps its queues short instead.
//
// All limits are multiples of a unit, which is the least number of bytes worth a transfer of its own. Tests scale it
// down with their data. A unit of 0 turns the limits off.
//
// Invariants:
//
//	FL-1  A Window releases no more bytes than were added to it.
//	FL-2  An empty Window has room, so a batch of any size is admitted in the end. (by construction)
//	FL-3  A Queue serves the values of one key in order. (by construction)
//	FL-4  The limit of a Controller never falls below one unit per second.
//
// The package reads no clock and knows no partition or request. No type is safe for concurrent use.
//
// Start reading at window.go.
package flow

// Unit is the production value of the unit, in bytes.
const Unit = 128 << 10
