// Package flow shares a broker's links and disks. Writes follow the measured pace of the replicas
// (docs/internals/design/replication.md#pacing-writes). Bulk traffic gets what the other traffic leaves of a bandwidth
// that the operator has configured (docs/internals/design/replication.md#bulk-traffic).
//
//	producers --> Queue --> Window, one for each follower --> Path --> follower's disk
//	              takes     bounds the bytes that are           sizes the fetches
//	              turns     not yet committed                   in flight
//
//	history, copies, uploads, mirrors --> Limiter of each shard --> link, on the first shard
//	                                      holds the allowances      grants equal bytes to all users
//
// The order of priority is: the quorum and heartbeats, which nothing here limits; commits and consumers at the end of
// the log; and bulk traffic. A network has no such order, so the broker keeps its queues short instead.
//
// The limits of Window and Path are multiples of a unit, which is the least number of bytes worth a transfer of its
// own. Tests scale it down with their data. A unit of 0 turns those limits off.
//
// Invariants:
//
//	FL-1  A Window releases no more bytes than were added to it.
//	FL-2  An empty Window has room, so a batch of any size is admitted in the end. (by construction)
//	FL-3  A Queue serves the values of one key in order. (by construction)
//	FL-4  A link without a request remembers no user.
//
// The package reads no clock and knows no partition or request. No type is safe for concurrent use.
//
// Start reading at window.go for writes, and at limiter.go for bulk traffic.
package flow

import "github.com/highwater-log/highwater/core/event"

const (
	// Unit is the production value of the unit, in bytes.
	Unit = 128 << 10
	// Interval is the time of a link or a disk that a limit hands out at once.
	Interval = 100 * event.Millisecond
)
