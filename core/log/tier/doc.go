// Package tier decides which records of a partition are copied to an object store, when local and remote data are
// deleted, and how remote data is read (KIP-405, KIP-950; docs/internals/design/recovery.md#tiered-storage).
//
//	       log start           local start         End             last stable offset
//	           v                    v               v                     v
//	remote     [ segment ][ segment ][ segment ]
//	local                           [ segment ][ segment ][ segment ][ active ...
//
//	metadata log --> manifest --> index of a segment --> blocks of batches, in data objects
//
// Each arrow carries the size and checksum of its target, so a reader verifies every byte against the metadata log.
//
// A shard has one Manager, with a Partition for each tiered partition that it leads. Followers take no part: they
// follow the leader's local log, so a new replica copies only that. Objects are immutable and their keys are never
// reused.
//
// # Committed state
//
// The only durable state is the event.TierState in the metadata log. The leader changes it by proposing the next
// version, and repeats the proposal until an assignment carries that version or the leader epoch ends (commit.go):
//
//	           remote.storage.enable=true
//	inactive  --------------------------->  active --+  an upload: new manifest, higher End
//	          <---------------------------     ^     |  retention or DeleteRecords: higher Start
//	           remote.storage.enable=false     +-----+
//
// # Planning and tasks
//
// Each pass, once per Config.Interval, checks which cluster owns the prefix and then plans every partition. An
// assignment or the end of a task plans one partition. A plan proposes the next state, trims the local log, and starts
// at most one task:
//
//	        +--> load the manifest ----------------------------------------------------+
//	idle ---+--> sweep: list a page of keys --> delete the garbage --------------------+--> idle
//	        +--> upload: put data and indexes --> list them --> put the manifest       |
//	                     --> read it back --> propose it --> the assignment arrives ---+
//
// An uploaded record is durable in the store once its manifest is committed. Only then may local retention remove it.
// Before that, a crash or a leader change leaves objects that no committed manifest names, and a later sweep deletes
// them. An upload repeats a failed request after a growing pause, and fails only if that lasts for minutes (retry.go).
// After a failed task, the partition starts no other until the next pass, except to load the manifest for a reader. The
// objects of a deleted topic are removed by the purger (sweep.go).
//
// Each manifest comes with a snapshot of the producer state at its end. A leader that lacks uploaded records after an
// unclean election loads it, and restarts its log there (producers.go).
//
// # Reading
//
// Probe, Read and Find never wait. They return Loading while the manifest, an index or a block is being fetched, and
// the caller repeats the call when it is notified. Indexes and blocks share a bounded cache:
//
//	absent --reserve--> loading --+--> loaded: each block is verified on first use --evicted--> absent
//	                              +--> failed: readers get Failed for half a second ----------> absent
//
// Invariants:
//
//	TS-1   Only records below the last stable offset and the flushed end are uploaded.
//	       (checked by uploaded-records)
//	TS-2   Local retention removes only records below the committed End.
//	TS-3   A leader deletes only objects that neither the committed manifest nor any manifest that can still be
//	       committed refers to.
//	TS-4   Remote bytes are served only after their checksum is verified. (checked by tiered-reads)
//	TS-5   Every object request gets exactly one result.
//	TS-6   Apart from the claim of a prefix without an owner, objects are written and deleted only while the last
//	       check found that this cluster owns the prefix.
//	TS-7   A partition runs one task at a time, starts none once it is closed, and ends each exactly once.
//	TS-8   A partition has at most one undecided state. It follows the committed version, and no upload starts
//	       until it is decided.
//	TS-9   A manifest is written only after each of its new segments has a valid index and all puts have completed.
//	TS-10  The totals for the cache, the manifests and the upload buffers match what is in use. A block is cached
//	       once, and keeps its buffer while a request fills it.
//	TS-11  A Manager has at most one open Partition for each partition.
//
// The package does no I/O and does not know the local store. It reaches the log through Replica. It does not compact
// remote data, and does not repair a missing or corrupt object: it reports the problem and fails the read.
//
// Start with plan in partition.go, then upload.go, sweep.go and read.go. The object formats are in format.go, and
// manifests.go limits their memory.
package tier
