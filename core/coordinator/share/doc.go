// Package share delivers records to share groups (KIP-932) and writes their dead letters (KIP-1191).
//
// Each worker has a Manager. One Manager holds all of a group's sessions on a broker, and the group's state in every
// partition that the broker leads. It reads with the shards' ordinary messages, and saves the state through the relay
// at the group's coordinator (core/coordinator/group).
//
//	                        Manager
//	                       +-----------------------------------+
//	router --ShareFetch--> | group --> session --> request     | --ShardRead, ShardWatch--> shards
//	                       |   |                     | items   |
//	                       |   +-----> partition <---+         | --load, save-----> relay --> group coordinator
//	                       |            window, deadLetters    | --dead letters---> relay --> leader of their topic
//	                       +-----------------------------------+
//
// Partitions and requests are tasks. A response or a request wakes the tasks that it concerns, and each runs at the end
// of the turn. The changes of one turn therefore share a snapshot.
//
// # Offsets
//
// A partition's window holds the state of each offset from the lowest that is not finished:
//
//	available --fetch--> acquired --accept---------------------------------------------> finished
//	    ^                 |   |                                                              ^
//	    +-release, expiry-+   +--reject, or the delivery limit--> rejected, exhausted --dead letter committed
//
// If the group has a backoff, an offset is delayed between its release and becoming available. The lock limit then
// counts from the first offset that has not failed yet, and a second limit bounds all unfinished offsets (backoff.go).
//
// Without a dead-letter topic, a rejected or exhausted offset is finished at once. So is an available offset that has
// no record to deliver, such as that of a transaction marker. A lock starts to expire when the response is sent.
//
// # Requests
//
//	ShareFetch --> apply the acknowledgements --> acquiring --> committing --> response
//
// While it is acquiring, a request reads one partition at a time and locks the available offsets. That ends when it has
// enough records, when MaxWaitMs has passed, or when the session closes or receives another fetch. It then waits for
// the snapshots that have its changes, for at most commitTimeout. If one is not committed, the request returns that
// partition's records to the window and fails its acknowledgements.
//
// # Partitions
//
//	not loaded --ShareLoad--> loaded --new leader epoch, fenced save, or idleTime--> dropped
//	     |                      ^
//	     +--no stored start-----+  after applying share.auto.offset.reset
//
// Each load gets a new token from the coordinator, which then refuses saves with an older one. This fences an earlier
// leader, and also a leader whose group has been reset or deleted. A dropped partition is never used again: the next
// request creates another.
//
// # Durability
//
// Memory runs ahead of the saved state and is never rolled back, so a failed acknowledgement may still take effect.
// Each save is a whole snapshot with a higher version, in which an acquired offset is available and its current
// delivery is not counted. Locks therefore end with the leader epoch. Sessions are not saved at all. A dead letter is
// written between two snapshots, so a new leader may write it again but cannot lose it.
//
// Invariants:
//
//	SG-1   Each request gets exactly one response, and has no read in flight by then.
//	SG-2   An acknowledgement succeeds only after a snapshot that includes it is committed.
//	SG-3   Records are delivered only after a snapshot that was taken after their acquisition is committed. A leader
//	       whose state another has loaded therefore delivers nothing. (checked by share-saving)
//	SG-4   A rejected or exhausted offset is finished only after its dead letter is committed, if the group has a
//	       dead-letter topic. The dead letter is written only after that state is committed.
//	SG-5   The spans of a window ascend and differ from their neighbors. The first is not finished, and the last has
//	       the offsets that were never delivered. Each change lies within one span.
//	SG-6   An offset has a lock exactly while it is acquired, and that delivery is counted. Only an acquired offset is
//	       released.
//	SG-7   Every lock ends: either a request in progress holds it, or it has an expiry time and its session is open.
//	SG-8   The acquired ranges of a response ascend and do not overlap.
//	SG-9   A Manager has one state for each group, member and partition. It loads a partition's state at most once,
//	       and removes each state once.
//	SG-10  The counts that enforce the limits match what exists: sessions, memory, and dead letters in flight.
//	SG-11  A delayed offset is not acquired, and waits no longer than the group's current backoff.
//
// The package does not manage membership or assignments, and does not serve the administrative requests:
// core/coordinator/group does. It relies on server/api to merge repeated partitions and to reject acknowledgements that
// overlap.
//
// Start reading at window.go, then request.go, acquire.go and partition.go.
package share
