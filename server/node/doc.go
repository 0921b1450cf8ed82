// Package node runs a broker process. It connects the core to real sockets and disks, with one event loop per worker.
//
//	client --> reader goroutines (read, frame, decode, CRC)
//	                   | one batch per read
//	                   v
//	              event queue <-- completions <-- disk loop (server/diskloop)
//	                   |                              ^
//	                   v                              |
//	         worker's event loop: Step --> effects ---+
//	                   |   |
//	                   |   +--> other workers' queues, one batch per pair and turn
//	                   v replies, one wake-up per turn
//	client <-- writer goroutines (encode, writev)
//
// A turn is one iteration of an event loop. The loop takes a batch of queued events; disk completions go first, in
// their own turn. It reads the clock once and steps the worker through the events, plus a Tick if a deadline has
// passed, executing the effects after each step. More is set on all but the last event, so one group commit covers
// the turn. It then flushes the disk loop, delivers messages to other workers, wakes the writers that have replies,
// and periodically publishes stats. An idle loop still turns once a second, so that health checks can tell idle from
// stalled.
//
// Completed reads go last, in short turns between the others, because a replay would otherwise delay every write.
//
// If a single event arrives while the loop sleeps, the goroutine that delivers it runs the turn inline and sends the
// reply, which saves a wake-up (inline_turn.go). The goroutine that holds a loop's ownership lock is the loop owner.
//
// Other brokers connect to a separate listener that serves the inter-broker APIs. A connection for replica fetches
// belongs to its shard's worker, and any other to worker 0, which runs the metadata manager. They are exempt from the
// clients' memory budgets and connection limits. Outgoing requests go through server/node/peers.
//
// Invariants:
//
//	SH-1  Only the loop owner accesses a worker and its loop state. A turn never waits for the disk, a socket
//	      or another goroutine's work.
//	SH-2  All events of a turn carry the same Now and Wall. Now never decreases, even from the sender of a
//	      message to its receiver, because all workers share one clock.
//	SH-3  A request's network frame is not modified until its reply is encoded. (by construction)
//	SH-4  Client resources are bounded: memory by the limits of net/conn and net/admission; time by the
//	      first-request, idle and write timeouts; connections by total and per-address limits. The broker
//	      stops reading from a client that does not read its replies.
//	SH-5  An invariant violation dumps the recent events and effects, then ends the process. (by construction)
//	SH-6  A data directory with invalid hard state, identity or checkpoint files, or with missing stores, is
//	      rejected before any store is opened and is left unchanged. (by construction)
//	SH-7  The first worker to halt stops all loops, and its reason becomes the broker's.
//
// A connection's reader answers diagnostic queries itself, so that they need no event loop (diagnostics.go).
//
// The package makes no decisions about data and knows no file format or protocol field.
//
// Start reading at server.go, then loop.go, run_state.go and connection.go.
package node
