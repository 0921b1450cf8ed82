package journal

import "github.com/highwater-log/highwater/core/event"

// Config configures a Journal.
type Config struct {
	Store     event.Machine // owner of the chunk files
	ChunkSize int64         // bytes per chunk file; a multiple of BlockSize
	MaxChunks int           // maximum chunks in the ring
	MaxFrame  int           // maximum frame size in bytes, including the header; at most ChunkSize
	InFlight  int           // maximum frames submitted but not yet durable (W in WAL1)
	Writing   int           // maximum concurrent frame writes; at most InFlight
	Reserve   int64         // bytes of the ring reserved for control entries (WAL6)
	SealAfter event.Time    // idle time before a seal frame is written (WAL2)
	// PackFrames saves a block in each frame whose payloads fit beside its header.
	PackFrames bool
	// FillBytes is how much of a new chunk one write of a small frame covers, in whole blocks; 0 for only the frame.
	FillBytes int

	Alloc  func(size int) *event.Buffer // returns at least size bytes of aligned, uninitialized memory
	NextIO func() event.IOID            // returns a new I/O ID for the owning state machine
}

// Superblock is the journal's part of the hard state (WAL1, WAL7). The store writes it durably, in two slots.
type Superblock struct {
	Secret      [16]byte // random key for this data directory's frame checksums
	Incarnation uint64   // frames from earlier incarnations are ignored
	First       uint64   // sequence number of the incarnation's first frame
	Durable     uint64   // D: all frames below it were durable when this was written; frame D too, if D > First
	ChunkSize   int64    // bytes per chunk file in this incarnation; 0 if not recorded
	Chunks      int64    // chunks 0 to Chunks-1 were prepared when this was written
}

// EntryKind is the type of an entry in a frame's directory.
type EntryKind uint8

// Entry kinds. Append, Prefix, Direct and ProducerSnapshot have a payload in the frame body. The others are control
// entries.
const (
	EntryAppend     EntryKind = iota + 1 // batches [Base, End) of Epoch
	EntryPrefix                          // copy of segment Base from byte Pos, saved before a rewrite (WAL4)
	EntryCreate                          // the partition was created, starting at offset Base
	EntryEpochStart                      // leader epoch Epoch starts at Base (REPL3)
	EntryTruncate                        // truncation to Base in Epoch; Pos is the new log generation (WAL5)
	EntryLogStart                        // the log start offset is Base
	EntryHighWater                       // the high watermark reached Base (REPL7)
	EntryRoll                            // a new segment starts at Base
	EntryDelete                          // the partition was deleted (WAL8, DISK10)
	EntrySeal                            // no-op, written to record a higher D (WAL2)
	// batches [Base, End) of Epoch, written directly to a segment at byte Pos
	EntryDirect
	EntryProducerSnapshot // producer state for offsets below Base, which this log does not hold
	EntryCompaction       // the next batches come from a log that is purged to Base, clean to End, rewritten to Pos

	EntryTest EntryKind = 200 // replaces EntryHighWater at event.TestLevel
)

// Entry is one change to one partition, listed in a frame's directory. The meaning of its fields depends on Kind.
type Entry struct {
	Kind  EntryKind
	TP    event.TP
	Epoch int32
	Base  int64
	End   int64
	Pos   int64
	Len   int32  // bytes of payload
	CRC   uint32 // CRC-32C of the payload
}

// Frame is one recovered flush group.
type Frame struct {
	Seq     uint64
	Entries []Entry
	Payload [][]byte // parallel to Entries; nil for control entries; read-only views of the chunk
}

// Damage is an entry whose payload is missing or corrupt although it may have been acknowledged.
type Damage struct {
	Seq   uint64
	Index int // number of the frame's intact entries that precede it; checkpoints count entries in order
	Entry Entry
	Err   error
}

// Recovery is the result of validating a journal (WAL1). It depends only on the superblock and the chunk contents.
type Recovery struct {
	Frames  []Frame  // valid frames from the requested sequence number, in order; no gaps at or above D
	Damage  []Damage // damaged entries (WAL3), which are omitted from Frames
	Next    uint64   // first sequence number for the next incarnation, above every frame found
	Durable uint64   // D: all frames below it are known to have been durable
	Torn    bool     // a torn tail at or above D was discarded
	// Lost, if not empty, describes a loss that cannot be attributed to partitions, such as a frame missing along
	// with the copy of its directory. Any partition in the store may then have lost its tail.
	Lost string
	// LossUncertain means that Lost concerns at most one frame, after the last one found, in an unreadable block.
	// That frame may have been acknowledged, been a seal, or never existed. If Torn is set, the torn tail may have been
	// acknowledged too.
	LossUncertain bool
	// Truncated, if not nil, is the missing end of a chunk file, and the only reason for Lost. No remaining frame shows
	// that it held a later one.
	Truncated *Hole
	// Unreadable lists the blocks that could not be read. The caller must overwrite them before the next incarnation
	// starts, or a later recovery could mistake them for a lost frame.
	Unreadable []Hole
}

// Hole is an unreadable byte range of a chunk.
type Hole struct {
	Chunk int64
	Span
}
