// Package peers sends a broker's requests to other brokers over TCP and delivers the responses.
//
//	OpSendRequest --Send--> connection (per peer and lane) --> peer.Client --> socket --> inter-broker listener
//	                           |   one goroutine dials and writes                |
//	KindResponse <--Deliver----+-------------- one goroutine reads <-------------+
//
// A lane is a class of traffic with its own TCP connection; see peer.Lane. The first request on a lane starts a
// goroutine that performs the actions of its peer.Client, and each socket gets a reader goroutine. Every wake-up adds
// to replication latency, so the caller writes directly to an idle socket, and the reader may run the receiving
// worker's turn inline (see server/node).
//
// net/peer, which the simulator also runs, decides when to dial, fail requests and back off. This package adds
// sockets and timers. A replication lane that stays idle loses its connection and goroutines until its next request.
//
// Invariants:
//
//	PE-1  Send never blocks, so it may be called during a turn. (by construction)
//	PE-2  Each request yields exactly one event (NP-1), unless the broker has stopped.
//	PE-3  A failed peer is detected within seconds on every lane, whether it refuses connections, resets them
//	      or stops responding.
//	PE-4  The events of a lane are delivered in the order in which its requests completed. (by construction)
//
// server/node handles incoming connections.
//
// Start reading at peers.go, then connection.go and inline_send.go.
package peers
