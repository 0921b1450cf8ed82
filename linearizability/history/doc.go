// Package history records the operations of a run as clients saw them: request, response, and times of invocation and
// return. Both simulated and real clients record histories, which are the only input of the linearizability checkers.
//
//	client  |--produce 3 values--------------|          ok, offset 40
//	client           |--fetch from 38-------------|     ok, records 38..42
//	               invoke                       return
//
// Times come from a logical clock shared by all clients, because ties in wall-clock time would hide the real order.
// If a client never learns the result, the operation has Outcome Unknown and no Return: it may take effect at most
// once, at any time after Invoke.
//
// A Value uniquely identifies a record by its writer and sequence number. Its encoding is self-checking, so that a
// corrupt or invented record parses as Foreign.
//
// The file format is NDJSON, with one operation per line in invocation order.
package history
