// Package peer implements the client side of an inter-broker connection. It does no I/O, reads no clock and starts no
// goroutines, so the server and the simulator run the same code. net/conn implements the server side.
//
//	OpSendRequest                                                  KindResponse
//	    |                                                               ^
//	    v                                                               |
//	  Send --> [ 7 ][ 8 ][ 9 ]  pending requests ---- the oldest gets a response, or all fail
//	              |                                                     ^
//	              v                                                     |
//	     TakeActions: disconnect, dial, send          Connected, Received, Disconnected, Tick
//
// The first request makes a Client dial. Requests wait until it is connected and are then pipelined; responses arrive
// in order. If dialing fails, the connection breaks, or a response is invalid or late, all pending requests fail
// immediately. The core decides whether and where to retry. The next request opens a new connection. A dial that times
// out fails only the requests that preceded it, because the core takes StatusNotFound as a sign that the peer is down.
//
// On a replication lane, responses arrive as they become ready. The Client matches them by correlation ID, and
// completes the requests in the order of their responses.
//
// Invariants:
//
//	NP-1  Each request yields exactly one event with its request ID. On failure, the status tells whether the
//	      request was never sent (StatusNotFound) or may have arrived (StatusIOError).
//	NP-2  No request is sent twice, because a failed request may have been processed.
//	NP-3  Failed connection attempts back off exponentially from Limits.MinBackoff. A connection that
//	      delivered a response is re-established without delay.
//	NP-4  Memory use depends on bytes received, not on declared lengths. A response buffer is at most four
//	      times its content, or the size of the previous response.
//	NP-5  A delivered response's bytes are not modified until the driver returns them to Limits.Memory.
//	      (by construction)
//	NP-6  When Tick reports a response timeout on a lane that DetectsFailure, the driver also closes the peer's
//	      other clients. TCP cannot detect a hung process, whose kernel still acknowledges data.
//	NP-7  An unordered connection does not time out while response bytes arrive. It is closed if the responses
//	      show that the peer has kept a request for Limits.Timeout. (by construction)
//
// The driver (server/node/peers or the simulator) keeps one Client per peer and Lane. After every call it performs
// TakeActions and delivers TakeCompleted, and it calls Tick at NextDeadline. After a Disconnect action it must report
// nothing more from the old connection. server/api builds the requests and has a complete example; this package does
// not interpret them.
//
// Start reading at client.go, then lane.go and inbox.go.
package peer
