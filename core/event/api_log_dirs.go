package event

import "strconv"

// Error codes of AlterReplicaLogDirs.
const (
	CodeReplicaNotAvailable Code = 9
	CodeLogDirNotFound      Code = 57
)

// LogDir is one of a broker's data directories. It holds whole shards.
type LogDir struct {
	Path        string `wire:"1"` // "" for shards whose directory is not configured
	Shards      []int  `wire:"2"`
	Offline     string `wire:"-"` // why it was unusable at startup, or ""
	Replacement bool   `wire:"-"` // an operator has declared that its shards start empty, in place of lost ones
	SetAside    []int  `wire:"-"` // those of Shards that start empty, because their damaged stores were set aside
}

// ShardPath returns the path of one of d's shards. DescribeLogDirs and AlterReplicaLogDirs use it to name the shard.
func (d *LogDir) ShardPath(shard int) string { return d.Path + "/shard-" + strconv.Itoa(shard) }

// Layout is the part of a broker's registration with which the controller chooses shards for replicas. It
// is immutable.
type Layout struct {
	Dirs     []LogDir `wire:"1"` // only Path and Shards are set
	Cordoned string   `wire:"2"` // cordoned.log.dirs in the broker's configuration file
	// Hashed is the shard count before the broker first gained shards, or 0 if it never has. A replica for which the
	// controller chose no shard is in one of those.
	Hashed int `wire:"3"`
}

// DescribeLogDirs lists this broker's replicas by data directory (KIP-113).
type DescribeLogDirs struct {
	All        bool
	Partitions []PartitionNamed // unless All is set
	ByShard    bool             // describe each shard as a directory, a Highwater extension
}

// Descriptor implements Request.
func (*DescribeLogDirs) Descriptor() Descriptor { return Descriptor{Route: RouteShards} }

// ErrorReply implements Rejectable.
func (*DescribeLogDirs) ErrorReply(f Failure) Body { return &DescribeLogDirsReply{Code: f.Code} }

// DescribeLogDirsReply is the response to DescribeLogDirs.
type DescribeLogDirsReply struct {
	Code Code
	Dirs []LogDirDescription
}

// CountCodes implements Response.
func (r *DescribeLogDirsReply) CountCodes(c CodeCounter) {
	c.Count(r.Code)
	for i := range r.Dirs {
		c.Count(r.Dirs[i].Code)
	}
}

// LogDirDescription is the result for one data directory.
type LogDirDescription struct {
	Path     string
	Code     Code          // CodeKafkaStorageError if it is missing or has failed
	Cordoned bool          // it gets no new replicas (KIP-1066)
	Replicas []ReplicaSize // in no particular order
	Held     HeldSpace
}

// HeldSpace is the disk space, in bytes, that shards hold besides their segments.
//
//wire:message
type HeldSpace struct {
	Preallocated int64 `wire:"1"` // spare segments and the ends of active ones, which are freed as the disk fills
	Reserved     int64 `wire:"2"` // the journals' rings and the reserve files
}

// ReplicaSize is the size of a replica's local segments, and its traffic.
type ReplicaSize struct {
	PartitionNamed
	Bytes   int64
	Traffic Traffic
	Future  bool // it is the new copy of a replica that moves between shards
}

// AlterReplicaLogDirs asks for replicas to be in particular data directories (KIP-113).
//
//wire:message
type AlterReplicaLogDirs struct {
	Replicas []ReplicaLogDir `wire:"1"`
}

// ReplicaLogDir is one item of AlterReplicaLogDirs.
type ReplicaLogDir struct {
	PartitionNamed `wire:"1"`
	Path           string `wire:"2"`
}

// Descriptor implements Request.
func (*AlterReplicaLogDirs) Descriptor() Descriptor {
	return Descriptor{Route: RouteLocal, Timeout: DefaultTimeout} // the router forwards it if a replica may move
}

// ErrorReply implements Rejectable.
func (r *AlterReplicaLogDirs) ErrorReply(f Failure) Body {
	return &AlterReplicaLogDirsReply{Codes: repeat(f.Code, len(r.Replicas))}
}

// AlterReplicaLogDirsReply is the response to AlterReplicaLogDirs.
//
//wire:message
type AlterReplicaLogDirsReply struct {
	Codes []Code `wire:"1"`
}

// CountCodes implements Response.
func (r *AlterReplicaLogDirsReply) CountCodes(c CodeCounter) {
	for _, code := range r.Codes {
		c.Count(code)
	}
}

// Fail implements ControllerReply.
func (r *AlterReplicaLogDirsReply) Fail(f Failure) { r.Codes = repeat(f.Code, len(r.Codes)) }

// ShardDescribeSizes carries one shard's part of a DescribeLogDirs request.
type ShardDescribeSizes struct {
	All bool
	TP  []TP
}

// ShardDescribedSizes is the response to ShardDescribeSizes. It omits partitions that the shard does not host.
type ShardDescribedSizes struct {
	Failed   bool
	Replicas []ReplicaSize
	Held     HeldSpace
}

// ShardFailed tells the metadata manager that a shard cannot write until the broker restarts. A shard whose directory
// is missing, or whose store is damaged, sends it instead of ShardReady.
type ShardFailed struct {
	Damage string // why the store cannot be recovered; "" if the disk is missing or has failed
}

// ShardWritable tells the metadata manager that the disk of a read-only shard accepts writes again.
type ShardWritable struct{}

func (*ShardWritable) body()        {}
func (*DescribeLogDirs) body()      {}
func (*DescribeLogDirsReply) body() {}
func (*ShardDescribeSizes) body()   {}
func (*ShardDescribedSizes) body()  {}
func (*ShardFailed) body()          {}
