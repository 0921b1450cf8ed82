package event

// Error codes of AlterReplicaLogDirs.
const (
	CodeReplicaNotAvailable Code = 9
	CodeLogDirNotFound      Code = 57
)

// LogDir is one of a broker's data directories. It holds whole shards.
type LogDir struct {
	Path        string // "" for shards whose directory is not configured
	Shards      []int
	Offline     string // why it was unusable at startup, or ""
	Replacement bool   // an operator has declared that its shards start empty, in place of lost ones
}

// DescribeLogDirs lists this broker's replicas by data directory (KIP-113).
type DescribeLogDirs struct {
	All        bool
	Partitions []PartitionNamed // unless All is set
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
	Replicas []ReplicaSize // in no particular order
}

// ReplicaSize is the size of a replica's local segments, and its traffic.
type ReplicaSize struct {
	PartitionNamed
	Bytes   int64
	Traffic Traffic
}

// AlterReplicaLogDirs asks for replicas to be in particular data directories (KIP-113).
type AlterReplicaLogDirs struct{ Replicas []ReplicaLogDir }

// ReplicaLogDir is one item of AlterReplicaLogDirs.
type ReplicaLogDir struct {
	PartitionNamed
	Path string
}

// Descriptor implements Request.
func (*AlterReplicaLogDirs) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (r *AlterReplicaLogDirs) ErrorReply(f Failure) Body {
	return &AlterReplicaLogDirsReply{Codes: repeat(f.Code, len(r.Replicas))}
}

// AlterReplicaLogDirsReply is the response to AlterReplicaLogDirs.
type AlterReplicaLogDirsReply struct{ Codes []Code }

// CountCodes implements Response.
func (r *AlterReplicaLogDirsReply) CountCodes(c CodeCounter) {
	for _, code := range r.Codes {
		c.Count(code)
	}
}

// ShardDescribeSizes carries one shard's part of a DescribeLogDirs request.
type ShardDescribeSizes struct {
	All bool
	TP  []TP
}

// ShardDescribedSizes is the response to ShardDescribeSizes. It omits partitions that the shard does not host.
type ShardDescribedSizes struct {
	Failed   bool
	Replicas []ReplicaSize
}

// ShardFailed tells the metadata manager that a shard cannot write until the broker restarts. A shard whose directory
// is missing sends it instead of ShardReady.
type ShardFailed struct{}

func (*DescribeLogDirs) body()          {}
func (*DescribeLogDirsReply) body()     {}
func (*AlterReplicaLogDirs) body()      {}
func (*AlterReplicaLogDirsReply) body() {}
func (*ShardDescribeSizes) body()       {}
func (*ShardDescribedSizes) body()      {}
func (*ShardFailed) body()              {}
