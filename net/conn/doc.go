// Package conn implements request framing and response ordering for an incoming connection. It does no I/O, reads no
// clock and starts no goroutines, so the server and the simulator run the same code. In this package a frame is a
// length-prefixed network frame.
//
//	socket -> Space/Filled (or Feed)                           Respond(seq, bufs), in any order
//	              |                                                     |
//	              v                                                     v
//	   chunk  [frame 7][frame 8][fra...     request window:   7     8     9
//	              |                                         [open][done][done]
//	              +--> Next: (seq, frame) --------------------^     |
//	                                                                +--> Output, once 7 is done too
//
// Received bytes go into a chunk. Once a frame is complete, Next returns it as a slice of the chunk, with a sequence
// number that counts from 0. Respond stores the response and releases the frame. Output returns the response once all
// earlier requests are answered.
//
// Invariants:
//
//	N-1  Frames depend only on the bytes received, not on how they were split into reads. (by construction)
//	N-2  Responses are sent in request order, or with Limits.Unordered in the order of the calls to Respond. Each
//	     request gets exactly one response, which may be empty.
//	N-3  A frame's bytes do not change until Respond. Builds with expensive checks then overwrite them, to
//	     expose later use. (by construction)
//	N-4  Memory use depends on bytes received, not on declared lengths. A chunk is at most four times its
//	     content, or 64 KiB, or the size of the last complete frame up to 4 MiB. Small chunks are reused and
//	     large ones are shared between connections. Response memory is bounded in advance with
//	     Limits.EstimateResponse. (by construction)
//	N-5  No request is admitted beyond the limits, and back-pressure always ends: once all responses are sent,
//	     the connection either wants to read or has a frame for Next. (by construction)
//
// A frame's length is validated as soon as its four bytes arrive. A length that is negative, shorter than a request
// header or above the limit is a fatal error. The default limit also rejects HTTP and TLS clients, whose first
// bytes look like a huge length: "GET " is 1195725856.
//
// The package does not interpret frames, enforce timeouts or close connections.
//
// Start reading at conn.go, then chunk.go.
package conn
