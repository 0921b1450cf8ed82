// Package tier decides which records of a partition are copied to an object store, when local and remote data are
// deleted, and how remote data is read (KIP-405, KIP-950; ADR 0058).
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
// A shard has one Manager, with a Partition for each tiered partition that it leads. The leader writes data objects
// and indexes, confirms them with a listing, writes a new manifest, and asks the controller to commit a pointer to
// it. Only then does it advance the local log start offset. Followers know nothing of this: they follow the leader's
// local log, so a new replica copies only that. Objects are immutable and their keys are never reused.
//
// Invariants:
//
//	TS-1  Only records below the last stable offset and the flushed end are uploaded. (checked in simulation)
//	TS-2  Local retention removes only records below the committed End.
//	TS-3  A leader deletes only objects that neither the committed manifest nor any manifest that can still be
//	      committed refers to. (checked in simulation)
//	TS-4  Remote bytes are served only after their checksum is verified. (checked in simulation)
//	TS-5  Every object request gets exactly one result.
//	TS-6  Nothing is written to or deleted from a prefix that another cluster was last seen to own.
//	      (by construction)
//
// The package does no I/O and does not know the local store. It reaches the log through Replica.
//
// Start with partition.go, then upload.go, sweep.go and read.go. The object formats are in format.go, and
// manifests.go limits their memory.
package tier
