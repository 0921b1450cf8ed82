// Package trace computes the digest of a simulated run and optionally prints one line per step.
//
// The digest is a 64-bit rolling hash of every step: the event's number and time, the node, the fields of the event
// and its effects, and the length and CRC-32C of payloads and network traffic. Two runs of one plan must have the
// same digest; otherwise something is nondeterministic. Fields are hashed directly, so nothing is formatted unless
// the trace is printed. Digests are not stable across builds.
//
// The output has fixed columns, to suit grep and diff:
//
//	EVENT          TIME NODE   WHAT                                               EFFECTS
//	  412     0.013847s n0.2   shard-0 io-done shard-0#9 ok n=4096              | reply conn3/7 ProduceReply
//	  413     0.013901s n0.2 ! cut (fault 2, at submitted write)
//	  414     0.014000s c3   > conn 3: 113 bytes crc 5d1e0c3f
//
// EVENT is the event number, as used in plans and histories. TIME is simulated time. NODE is a node and its
// incarnation, or a client. WHAT is the event applied, a simulator action (!), or bytes that arrived at the node (>)
// or at the client (<). EFFECTS are the effects that the step emitted, in order.
//
// A node with several workers also has the worker's number, as in n0.2/1. A request ID such as conn3/7 means request 7
// on connection 3. That number is not the client's, because a client gets a new one when it reconnects. Events for the
// broker as a whole, such as client requests, appear under "broker", whichever state machine handles them.
package trace
