// Package share delivers records to share groups (KIP-932) and writes their dead letters (KIP-1191).
//
// Each worker has a Manager. One Manager holds all of a group's sessions on a broker, and its state in every partition
// that the broker leads. It reads with the shards' ordinary messages, and saves the state through the relay at the
// group's coordinator (core/group). Each offset moves through these states:
//
//	available --fetch--> acquired --accept---------------------------------------------> finished
//	    ^                 |   |                                                              ^
//	    +-release, expiry-+   +--reject, or the delivery limit--> rejected, exhausted --dead letter committed
//
// Memory runs ahead of the saved state and is never rolled back. Each save is a whole snapshot, in which an acquired
// offset is available. Locks therefore end with the leader epoch.
//
// Invariants:
//
//	SG-1  A Manager receives only the messages that it handles, and each request gets exactly one response.
//	SG-2  An acknowledgement succeeds only after a snapshot that includes it is committed. (checked in simulation)
//	SG-3  Records are delivered only after a snapshot that was taken after their acquisition is committed. A leader
//	      whose state another has loaded therefore delivers nothing. (checked in simulation)
//	SG-4  A rejected or exhausted offset is finished only after its dead letter is committed, if the group has a
//	      dead-letter topic. The dead letter is written only after that state is committed.
//
// Start reading at window.go, then request.go, acquire.go and partition.go.
package share
