package event

import (
	"fmt"
	"strconv"
)

// BlockSize is the alignment of every file read and write, in bytes. SectorSize is the most that a disk may be
// assumed to write atomically.
const (
	BlockSize  = 4096
	SectorSize = 512
)

// metadataDir is the directory of the metadata store. The name is part of the on-disk format.
const metadataDir = "home"

// FileKind is the type of a file or directory.
type FileKind uint8

// The kinds of files and directories in a data directory. See File.Path for the layout.
const (
	FileNone       FileKind = iota
	FileHardState           // superblock, term and vote, in two one-block slots (WAL7)
	FileChunk               // one chunk of a journal, in its ring or retained (Base = chunk number)
	FileCheckpoint          // one of two alternating checkpoint copies (Base = 0 or 1)
	FileIdentity            // store identity and generation, kept with the segments (WAL8); two slots
	FileSegment             // record batches starting at offset Base
	FileIndex               // sparse offset and time index of the segment at Base
	FileReserve             // space set aside for when the file system fills up (DISK7)
	DirPartition            // a partition's segments
	DirTombstone            // a partition directory whose deletion is durable (DISK10)
	DirStore                // a store's root: hard state and checkpoints
	DirJournal              // a store's journal chunks
	DirTopics               // parent of a store's partition directories
	FileChunkIndex          // locations of the batches in a set of retained chunks (Base = number of the set)
)

// File identifies a file or directory in a data directory. Store is its owner: the metadata manager or a shard.
// Fields that Kind does not use are zero.
type File struct {
	// The order leaves no padding between the fields, so that a File is hashed and compared in one piece.
	Topic     UUID
	Base      int64
	Partition int32
	Revision  uint32 // distinguishes the segments that compaction writes at one Base; 0 for the original
	Store     Machine
	Kind      FileKind
}

// TP returns the partition of a segment, index or partition directory.
func (f File) TP() TP { return TP{Topic: f.Topic, Partition: f.Partition} }

// IsDir reports whether f names a directory.
func (f File) IsDir() bool { return f.Kind >= DirPartition && f.Kind <= DirTopics }

// Dir returns f's parent directory, which must be synced to make a creation, rename or removal of f durable.
func (f File) Dir() File {
	switch f.Kind {
	case FileHardState, FileCheckpoint, FileReserve, DirJournal, DirTopics:
		return File{Kind: DirStore, Store: f.Store}
	case FileChunk, FileChunkIndex:
		return File{Kind: DirJournal, Store: f.Store}
	case FileSegment, FileIndex:
		return File{Kind: DirPartition, Store: f.Store, Topic: f.Topic, Partition: f.Partition}
	case FileIdentity, DirPartition, DirTombstone:
		return File{Kind: DirTopics, Store: f.Store}
	}
	return File{}
}

// Path returns f's slash-separated path relative to the data directory:
//
//	shard-0/hard-state            shard-0/checkpoint-0        shard-0/journal/00000003
//	shard-0/topics/identity       shard-0/topics/<topic id>-<partition>/00000000000000000042.log  (.index)
//
// The metadata store has the same layout under home/.
func (f File) Path() string {
	root := metadataDir
	if f.Store.Role == RoleShard {
		root = "shard-" + strconv.Itoa(int(f.Store.Index))
	}
	switch f.Kind {
	case FileHardState:
		return root + "/hard-state"
	case FileChunk:
		return fmt.Sprintf("%s/journal/%08d", root, f.Base)
	case FileChunkIndex:
		return fmt.Sprintf("%s/journal/%08d.index", root, f.Base)
	case FileCheckpoint:
		return root + "/checkpoint-" + strconv.FormatInt(f.Base, 10)
	case FileReserve:
		return root + "/reserve"
	case FileIdentity:
		return root + "/topics/identity"
	case FileSegment:
		return f.segmentPath(root, ".log")
	case FileIndex:
		return f.segmentPath(root, ".index")
	case DirPartition:
		return f.partitionPath(root)
	case DirTombstone:
		return f.partitionPath(root) + ".deleted"
	case DirStore:
		return root
	case DirJournal:
		return root + "/journal"
	case DirTopics:
		return root + "/topics"
	}
	return ""
}

func (f File) partitionPath(root string) string {
	return root + "/topics/" + f.Topic.String() + "-" + strconv.Itoa(int(f.Partition))
}

// segmentPath pads the base offset to 20 digits, as Kafka does.
func (f File) segmentPath(root, extension string) string {
	const zeros = "00000000000000000000"
	base := strconv.FormatInt(f.Base, 10)
	return f.partitionPath(root) + "/" + zeros[len(base):] + base + f.revisionSuffix() + extension
}

func (f File) revisionSuffix() string {
	if f.Revision == 0 {
		return ""
	}
	return "-" + strconv.FormatUint(uint64(f.Revision), 10)
}

// FileInfo is one directory entry. Entries with unrecognized names have Kind FileNone; they are counted but never
// modified.
type FileInfo struct {
	File File
	Size int64 // bytes; 0 for directories
}
