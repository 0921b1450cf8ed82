package store

import (
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Config configures a Store. The simulator draws small values; the server uses the defaults. ChunkSize, MaxChunks,
// MaxFrame, InFlight, Writing, Reserve, SealAfter, PackFrames and FillBytes are passed to journal.Config.
type Config struct {
	// Offline, if not empty, is why the directory is unusable. The store then does no I/O, and is ReadOnly and empty.
	Offline string

	Machine       event.Machine // owner of the files: the metadata manager or a shard
	Directory     event.UUID    // directory ID, used only when formatting a new store
	Secret        [16]byte      // journal key, used only when formatting a new store
	ChunkSize     int64
	MaxChunks     int
	MaxFrame      int
	InFlight      int
	Writing       int
	Reserve       int64
	DiskReserve   int64 // size in bytes of a file that is deleted to free space when the disk fills; 0 for none
	SealAfter     event.Time
	PackFrames    bool
	FillBytes     int
	DirectBytes   int        // minimum size in bytes of a direct write; 0 disables direct writes
	DirectWrites  int        // maximum direct writes in flight; a write counts once per 512 KiB
	LargestBatch  int64      // limit in bytes on batches that exceed a frame (oversized.go); 0 allows none
	WriteBehind   int        // unwritten bytes per partition that trigger a segment write
	CheckpointAge event.Time // age of the oldest uncovered entry that triggers a checkpoint
	CheckpointAt  int        // journal occupancy, in percent, that triggers a checkpoint
	TailBytes     int64      // memory for batches already written to their segments
	CacheBytes    int64      // memory for the read cache; 0 disables it
	CacheReadAge  event.Time // if not 0, the cache keeps no writes of partitions that are unread for this long
	IndexBytes    int64      // memory for index entries that can be loaded again; 0 for no limit
	MaxReads      int        // reads of segment and index files in flight; 0 for no limit
	SegmentBytes  int64      // size at which a segment rolls, unless overridden by Partition.SetSegments
	EarlyRolls    int64      // see log.Settings
	IndexInterval int64
	MaxReadBytes  int64                        // size of one segment read; also spaces snapshots of Derived
	ImageStep     int                          // partitions that a checkpoint captures per tick; 0 for all at once
	ScrubPeriod   event.Time                   // interval between full scrubs; 0 disables scrubbing
	ScrubRate     int64                        // maximum scrub read rate, in bytes per second
	ProbeAfter    event.Time                   // idle time after which ProbeDisk writes; 0 for never
	RecheckAfter  event.Time                   // first wait before a failed disk or damage is tested; 0 for never
	RereadWindow  event.Time                   // how long a read must keep failing before recovery gives it up
	KeepUnread    bool                         // refuse to open, instead of giving up records that cannot be read
	Retain        RetainConfig                 // when to retain journal chunks instead of copying their batches
	EraseAfter    event.Time                   // longest wait before removed records are erased; 0 for never
	Reuse         ReuseConfig                  // when to overwrite the files of deleted segments instead of new blocks
	Consolidate   bool                         // empty all retained chunks before stopping, as Reshard requires
	Alloc         func(size int) *event.Buffer // returns aligned, uninitialized memory of at least size bytes
	NewDerived    func(event.TP) Derived       // creates a partition's derived state; may be nil
}

// Derived is state computed from a partition's log, such as the producer table. The store applies every batch to it
// in log order, saves it in checkpoints, and rebuilds it from a snapshot and the later batches after a truncation.
type Derived interface {
	// Apply updates the state with the next batch of the log.
	Apply(b record.Batch)
	// AppendTo appends an encoding of the state to dst.
	AppendTo(dst []byte) []byte
	// Load replaces the state with an encoding from AppendTo. On error, the store rebuilds the state from the log.
	Load(p []byte) error
	// Keep discards the effect of batches that extend past the offset, and keeps as much as it can of the earlier
	// ones. The store relies on the result only for batches that are below the log start offset and in no snapshot.
	Keep(below int64)
}

// PagedDerived is a Derived that a replica can inherit in pages.
type PagedDerived interface {
	// ExpectPages marks a new state as incomplete, until Load or Merge completes it.
	ExpectPages()
	// Merge adds a page of state from below the log start offset. It changes nothing unless ok is set.
	Merge(page []byte) (complete, ok bool)
}

// The oldest and the newest on-disk format version that a store opens.
const (
	OldestFormatVersion = format.Oldest
	FormatVersion       = format.Newest
)

// HardState is the small record against which recovery validates everything else (WAL7). It is stored in two slots,
// in separate blocks, which are written one after the other. It therefore survives a torn write or the corruption of
// one slot.
type HardState struct {
	Directory         event.UUID
	Cluster           event.UUID
	Node              event.NodeID
	Term              int32 // term of the metadata quorum; metadata store only
	Vote              event.NodeID
	Super             journal.Superblock
	Generation        uint64     // generation of the last durable checkpoint (WAL8)
	HasJournal        bool       // the first journal chunk is durable, so a missing journal means data loss
	Clean             bool       // the last incarnation stopped cleanly
	Shards            int32      // the broker's shard count, or 0 if never recorded; metadata store only
	Set               event.UUID // ID of the latest reshard, see SetDirectory; metadata store only
	ReshardTo         int32      // target shard count of an unfinished reshard, or 0; if set, shards must not be opened
	ShardIncarnations []uint64   // last incarnation served by each shard; metadata store only, immutable
	// VoteDirectory is the directory ID of the node voted for (KIP-853). LostHardState means that this voter has lost
	// the record of its votes before Term.
	VoteDirectory   event.UUID
	LostHardState   bool
	BootstrapVoters []event.Voter // the cluster's initial voters; empty for a standalone broker; set once
	// Level is the finalized feature level if it is above event.BaseLevel, and otherwise 0; metadata store only. It is
	// stored as the envelope's version, which makes an older release refuse the directory before it opens any shard.
	Level event.Level
}

// Refusal explains why a data directory cannot be used, and gives the remedy.
type Refusal struct {
	Code         event.HaltCode
	Text         string
	OtherVersion bool // a newer or an older release wrote the files, which are not damaged
	Unreadable   bool // reads have failed, so the files may be intact
}

// Problem returns the first sentence of Text, which says what is wrong but not what the operator should do.
func (r Refusal) Problem() string {
	problem, _, _ := strings.Cut(r.Text, ". ")
	return problem
}

// Read is a request to read batches from a partition.
type Read struct {
	TP     event.TP
	From   int64  // start with the batch that contains this offset
	To     int64  // return no batch that extends past this offset, usually the high watermark
	Bytes  int64  // maximum total size
	Whole  bool   // return the first batch even if it is larger than Bytes
	Beyond bool   // for replicas: read past damage; include empty batches, and trimmed ones that are still on disk
	Cached bool   // use and fill the read cache
	Empty  bool   // return the last batch if the range has only empty ones
	Cookie uint64 // opaque to the store; returned with the result
	// Background is for a reader that comes seldom, such as the cleaner. The cache keeps no new writes for it.
	Background bool
}

// ReadDone is the result of a Read.
type ReadDone struct {
	Read
	// Code is CodeNone, CodeOffsetOutOfRange, CodeUnknownTopicOrPartition, CodeKafkaStorageError for damaged offsets,
	// or CodeNotLeaderOrFollower if a truncation interrupted the read and the caller should retry. It is
	// CodeOffsetNotAvailable if compaction has removed every record in the range, unless Read.Empty is set.
	Code    event.Code
	Batches [][]byte // whole batches in order, possibly several per slice; read-only, valid until Drop
	Pos     int64    // byte position of the first batch in its segment
	// Held lists the buffers that back Batches. The caller owns one reference to each, and releases them with Drop.
	Held []*event.Buffer
}
