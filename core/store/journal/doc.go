// Package journal implements a store's write-ahead log, with group commit, as a ring of recycled chunk files. All
// changes from one turn (event-loop iteration) form one flush group and are written as one frame with one flush,
// however many partitions they touch.
//
//	Stage Stage Stage   EndTurn          completion
//	     \   |   /         |                 |
//	    open group  -->  frame in flight --> durable, in sequence order --> acknowledged by the store
//	                       |
//	  +--------------------v--------------------------------------------------+
//	  | chunk 2: [frame 41][frame 42][frame 43]........ | chunk 0: free | ... |   the ring
//	  +-----------------------------------------------------------------------+
//	     ^ frames covered by a durable checkpoint of the store may be overwritten
//
// # Writing
//
// Stage copies a payload into the open group, and readers share that one copy. EndTurn submits the group unless
// Config.InFlight frames are already in flight; in that case the group keeps growing, and overflow beyond
// Config.MaxFrame queues after it. A frame is durable once it, its dependent writes (dependent_writes.go) and all
// earlier frames have completed. After a checkpoint, Reuse frees the chunks it covers.
//
// Each frame header lists its entries (the frame's directory), repeats the previous frame's directory, and records
// the sequence number below which all frames were durable at submission. When the journal goes idle it writes a seal:
// an empty frame that records that the last frames are durable too.
//
// Part of the ring is reserved for control entries, which have no payload. When only this reserve is left, they
// collect in memory until ForceSubmit, which the checkpoint that frees the ring calls. Seals, and entries that free
// disk space (Expedite), may use only the first half of it.
//
// See frame.go for the format, ring.go for placement, prepare.go and fill.go for chunk files, and layout.go for chunks
// that the store retains instead of copying them. erase.go overwrites released frames.
//
// # Recovery
//
// Recover reads the ring and calls Validate. The store then makes the recovered data durable in its segments,
// writes a superblock with a new incarnation number, and calls Begin. Frames of earlier incarnations are ignored from
// then on, so a discarded tail cannot reappear.
//
// D, the durable bound, is the highest bound recorded in the superblock or in any frame of the incarnation. It
// distinguishes corruption from a write torn by a crash:
//
//	below D, bad payload                 Damage for that entry; the rest of the frame is kept
//	below D, bad or missing header       rebuilt from the next frame's copy of the directory: control
//	                                     entries are kept, and each payload is Damage
//	the same, next frame also missing    Lost: the contents are unknown
//	at or above D, bad or missing        torn tail: this and all later frames are discarded
//	direct write absent from segment     found by the store: damage below D, and otherwise a torn tail
//	unreadable block                     always corruption, never a torn tail
//	truncated chunk file                 the same (short_chunk.go)
//	torn tail, then an unreadable block  Lost: a frame in that block could have raised D
//	frame of a later incarnation         Lost: the superblock is stale
//
// Invariants:
//
//	J-1   Frames are submitted in sequence order, and durable <= submitted <= open.
//	J-2   A frame lies within one chunk, after the earlier frames in that chunk.
//	J-3   A frame and its header respect their size limits, and the header holds a complete copy of the
//	      previous frame's directory.
//	J-4   Only durable frames are released for reuse.
//	J-5   A header never records its own frame or a later one as durable.
//	J-6   While the ring is full, at most the reserve plus one frame waits in memory: the store checkpoints
//	      in time.
//	J-7   Begin is called once. Entries are staged only when Ready, with a payload only if their kind has
//	      one, and of at most MaxPayload bytes.
//	J-8   A new incarnation has a higher number and first sequence number than any that recovery found.
//	J-9   A frame is durable only when its own write and its dependent writes have completed, each reported
//	      once.
//	J-10  Every acknowledged frame lies in a chunk that is recorded in the superblock. (by construction)
//	J-11  Retaining chunks leaves a ring with space for the reserve and a frame, and recycling does not enlarge it.
//	J-12  Only a chunk whose frames are all released is erased, and it gets no frame meanwhile.
//	J-13  No frame is written to blocks that the write of an earlier frame is still filling with zeros.
//	J-14  No frame overwrites the chunk that holds the last durable frame.
//
// The journal does not interpret batches or segments, and repairs nothing. The store decides when to checkpoint, when
// to acknowledge, and what damage means for a partition.
package journal
