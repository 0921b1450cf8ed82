package event

// Produce appends one record batch to each of its partitions.
type Produce struct {
	Acks       int16 // -1 all, 1 leader, 0 no response
	TimeoutMs  int32
	Partitions []ProducePartition
}

// ProducePartition is one batch for one partition.
type ProducePartition struct {
	Name      string
	ID        UUID
	Partition int32
	// Batch is one v2 record batch whose CRC and structure the protocol layer has verified. It points into the
	// connection's buffer and is valid until the response is sent.
	Batch []byte
	// Earliest is the smallest record timestamp in milliseconds, or -1 if there is none. The protocol layer computes
	// it; the shard checks it against the topic configuration at append time (docs/internals/adr/0012).
	Earliest int64
	// Rejected is set by the protocol layer if the batch is invalid under every topic configuration. The core returns
	// it without appending.
	Refused Code
	Reason  string
}

// ProduceReply is the response to Produce.
type ProduceReply struct {
	Partitions []ProducePartitionReply
	Leaders    []Broker // endpoints for the leader hints in Partitions (KIP-951)
}

// ProducePartitionReply is the outcome for one partition.
type ProducePartitionReply struct {
	Code          Code
	BaseOffset    int64 // -1 unless Code is CodeNone
	LogAppendTime int64 // milliseconds; -1 unless the topic uses LogAppendTime
	LogStart      int64 // -1 if unknown
	Reason        string
	Leader        Leader // leader hint, if Code.WrongLeader()
}

// Leader is a leader and its epoch. Node is NoNode if the leader is unknown.
type Leader struct {
	Node  NodeID
	Epoch int32
}

// Fetch reads partitions in request order, up to the byte limits.
type Fetch struct {
	ReplicaID  NodeID // -1 for consumers
	MaxWaitMs  int32
	MinBytes   int32
	MaxBytes   int32
	Partitions []FetchPartition
	// Session is the request's fetch session state (KIP-227). With SessionNext, Partitions lists only added or
	// changed partitions, and Forgotten lists removed ones.
	Session   FetchSession
	Forgotten []FetchForgotten
	ByID      bool   // this API version identifies topics by ID
	Rack      string // the consumer's rack; "" if unspecified
}

// FetchForgotten lists partitions of one topic to remove from a fetch session.
type FetchForgotten struct {
	Name       string
	ID         UUID
	Partitions []int32
}

// FetchSession holds the session fields of a Fetch request.
type FetchSession struct {
	Step  SessionStep
	ID    int32 // session to continue or close; 0 for none
	Epoch int32 // session epoch, for SessionNext
}

// SessionStep is the session operation of a Fetch request.
type SessionStep uint8

// Session operations. SessionNone and SessionNew also close the session named by ID, if any.
const (
	SessionNone SessionStep = iota // full fetch without a session
	SessionNew                     // full fetch that creates a session
	SessionNext                    // incremental fetch
)

// FetchPartition requests the batches starting at Offset.
type FetchPartition struct {
	Name             string
	ID               UUID
	Partition        int32
	CurrentEpoch     int32 // leader epoch known to the client; -1 skips the check
	LastFetchedEpoch int32 // epoch of the client's last record; -1 skips the divergence check
	Offset           int64
	MaxBytes         int32
}

// FetchReply is the response to Fetch.
type FetchReply struct {
	Code       Code
	Session    int32 // session ID; 0 for none
	Partitions []FetchPartitionReply
	// Held lists the buffers that back the records. The I/O layer returns them to their owners once the response is
	// sent or discarded.
	Held []*Buffer
	// Named identifies each entry of Partitions in an incremental response, which includes only partitions with
	// updates. Entries of one topic need not be adjacent. It is nil if Partitions matches the request.
	Named   []FetchPartition
	Leaders []Broker // endpoints for the leader hints in Partitions (KIP-951)
}

// FetchPartitionReply is the result for one partition. If Diverging is set, the client has read records that are not
// in this log, and none are returned.
type FetchPartitionReply struct {
	Code           Code
	HighWatermark  int64
	LastStable     int64
	LogStart       int64
	Diverging      bool
	DivergingEpoch int32 // largest epoch in the log <= the client's last fetched epoch
	DivergingEnd   int64 // end offset of that epoch
	// Records holds whole batches in offset order, in one or more immutable slices.
	Records [][]byte
	Leader  Leader
	// HasPreferred redirects the consumer to Preferred, which is a replica in its rack or the leader (KIP-392).
	Elsewhere bool
	Preferred NodeID
}

// Bytes returns the total size of Records.
func (p *FetchPartitionReply) Bytes() int {
	n := 0
	for _, r := range p.Records {
		n += len(r)
	}
	return n
}

// Special timestamps of ListOffsets (Kafka's ListOffsetsRequest).
const (
	TimestampLatest        = -1
	TimestampEarliest      = -2
	TimestampMax           = -3
	TimestampEarliestLocal = -4
	TimestampLatestTiered  = -5
	TimestampPendingUpload = -6
)

// ListOffsets looks up offsets by timestamp. With DebugReplica it queries the local replica, leader or not, and
// includes uncommitted records; only the earliest and latest offsets are then supported.
type ListOffsets struct {
	Partitions []ListOffsetsPartition
	OfReplica  bool
}

// ListOffsetsPartition is one lookup. Timestamp is in milliseconds, or one of the Timestamp constants.
type ListOffsetsPartition struct {
	Name         string
	ID           UUID
	Partition    int32
	CurrentEpoch int32
	Timestamp    int64
}

// ListOffsetsReply is the response to ListOffsets.
type ListOffsetsReply struct{ Partitions []ListOffsetsPartitionReply }

// ListOffsetsPartitionReply is the result of one lookup. If Batch is nil, Offset and Timestamp are final (-1 for no
// match).
//
// Otherwise the protocol layer finds the record within Batch, because the core does not decompress: the first record
// at or after the requested time or, for TimestampMax, the first with the largest timestamp. Offset is then the log
// start offset if that falls inside Batch, and -1 if not. Records below it must be skipped, and Next is the batch to
// try if the remaining records have no match or a worse one.
type ListOffsetsPartitionReply struct {
	Code      Code
	Offset    int64
	Timestamp int64
	Epoch     int32 // leader epoch of the record found; -1 for none
	Batch     []byte
	Next      []byte
}

// OffsetForLeaderEpoch requests the end offsets of leader epochs, which consumers use to detect truncation (KIP-320).
type OffsetForLeaderEpoch struct{ Partitions []EpochPartition }

// EpochPartition requests the end offset of Epoch in one partition.
type EpochPartition struct {
	Name         string
	Partition    int32
	CurrentEpoch int32 // leader epoch known to the client; -1 skips the check
	Epoch        int32
}

// OffsetForLeaderEpochReply is the response to OffsetForLeaderEpoch.
type OffsetForLeaderEpochReply struct{ Partitions []EpochEnd }

// EpochEnd is the largest epoch in the log that is <= the requested one, and its end offset. Both are -1 if unknown.
type EpochEnd struct {
	Code  Code
	Epoch int32
	End   int64
}

// Metadata describes topics and brokers.
type Metadata struct {
	All             bool // every topic; Topics is ignored
	Topics          []MetadataTopic
	AllowAutoCreate bool
}

// MetadataTopic identifies a topic by name or ID.
type MetadataTopic struct {
	Name string
	ID   UUID
}

// MetadataReply is the response to Metadata. Topics is in request order, or sorted by name for a request with All.
type MetadataReply struct {
	ClusterID  string
	Controller NodeID
	Brokers    []Broker
	Topics     []MetadataTopicReply
}

// Broker is a broker's advertised client endpoint.
type Broker struct {
	Node   NodeID
	Host   string
	Port   int32
	Rack   string
	Fenced bool
}

// MetadataTopicReply is one topic.
type MetadataTopicReply struct {
	Code       Code
	Name       string
	ID         UUID
	Internal   bool
	Partitions []MetadataPartition
}

// MetadataPartition describes the leader and replicas of one partition.
type MetadataPartition struct {
	Code      Code
	Partition int32
	Leader    Leader
	Replicas  []NodeID
	ISR       []NodeID
	Offline   []NodeID
	ELR       []NodeID // eligible leader replicas (KIP-966)
	LastELR   []NodeID // last known ELR: replicas that lost eligibility in an unclean shutdown
	// Recovering is set from an unclean leader election until all replicas have followed the new leader.
	Recovering bool
}

// DescribeTopicPartitions describes topics a page at a time (KIP-966).
type DescribeTopicPartitions struct {
	All   bool
	Names []string // sorted and unique; empty with All
	From  TopicCursor
	Limit int32 // maximum number of partitions in the response
}

// TopicCursor is the first partition of a page. If the topic does not exist, the page starts at the next topic by
// name. The zero value selects the first page.
type TopicCursor struct {
	Name      string
	Partition int32
}

// DescribeTopicPartitionsReply is one page. Next is nil on the last page.
type DescribeTopicPartitionsReply struct {
	Topics []MetadataTopicReply
	Next   *TopicCursor
}

// ConfigEntry is one key and value; a null value is the empty string with Null set.
type ConfigEntry struct {
	Key, Value string
	Null       bool
}

// CreateTopics creates topics.
type CreateTopics struct {
	Topics       []CreateTopic
	TimeoutMs    int32
	ValidateOnly bool
}

// CreateTopic is one topic to create. A Partitions or Replicas of -1 selects the broker's default.
type CreateTopic struct {
	Name       string
	Partitions int32
	Replicas   int16
	Assignment []PartitionAssignment // explicit placement, instead of the two counts
	Configs    []ConfigEntry
}

// PartitionAssignment lists the replicas of one new partition.
type PartitionAssignment struct {
	Partition int32
	Replicas  []NodeID
}

// CreateTopicsReply is the response to CreateTopics.
type CreateTopicsReply struct{ Topics []CreateTopicReply }

// CreateTopicReply is the outcome for one topic.
type CreateTopicReply struct {
	Code       Code
	Reason     string
	Name       string
	ID         UUID
	Partitions int32
	Replicas   int16
	Configs    []Config
}

// DeleteTopics removes topics, by name or id.
type DeleteTopics struct {
	Topics    []MetadataTopic
	TimeoutMs int32
}

// DeleteTopicsReply is the response to DeleteTopics.
type DeleteTopicsReply struct{ Topics []DeleteTopicReply }

// DeleteTopicReply is the outcome for one topic.
type DeleteTopicReply struct {
	Code   Code
	Reason string
	Name   string
	ID     UUID
}

// CreatePartitions adds partitions to topics.
type CreatePartitions struct {
	Topics       []GrowTopic
	TimeoutMs    int32
	ValidateOnly bool
}

// CreatePartitionsTopic raises a topic's total partition count to Count. Assignment lists the replicas of each new
// partition; if it is nil, the controller chooses them.
type GrowTopic struct {
	Name       string
	Count      int32
	Assignment [][]NodeID
}

// CreatePartitionsReply is the response to CreatePartitions.
type CreatePartitionsReply struct{ Topics []GrowTopicReply }

// CreatePartitionsResult is the outcome for one topic.
type GrowTopicReply struct {
	Code   Code
	Reason string
	Name   string
}

// HighWatermark is the DeleteRecords offset that deletes all committed records.
const HighWatermark = -1

// DeleteRecords advances the log start offset of each partition.
type DeleteRecords struct {
	Partitions []DeleteRecordsPartition
	TimeoutMs  int32
}

// DeleteRecordsPartition gives a partition's new log start offset, or HighWatermark.
type DeleteRecordsPartition struct {
	Name      string
	Partition int32
	Offset    int64
}

// DeleteRecordsReply is the response to DeleteRecords.
type DeleteRecordsReply struct{ Partitions []DeleteRecordsPartitionReply }

// DeleteRecordsPartitionReply is the outcome for one partition. LowWatermark is the durable log start offset, or -1
// on error.
type DeleteRecordsPartitionReply struct {
	Code         Code
	LowWatermark int64
}

// Kinds of configuration resources (Kafka's ConfigResource.Type).
const (
	ResourceTopic        int8 = 2
	ResourceBroker       int8 = 4
	ResourceBrokerLogger int8 = 8
)

// AlterConfigs changes dynamic configuration, atomically per resource. With Replace, every Op is ConfigSet and keys
// that are not listed are removed.
type AlterConfigs struct {
	Resources    []ConfigAlteration
	Replace      bool
	ValidateOnly bool
}

// ConfigAlteration holds the changes to one resource. Name is a topic name, a broker ID, or "" for the cluster-wide
// broker defaults.
type ConfigAlteration struct {
	Type int8
	Name string
	Ops  []ConfigOp
}

// ConfigOp changes one key. A null value is valid only with ConfigDelete.
type ConfigOp struct {
	Op         int8
	Key, Value string
	Null       bool
}

// Operations on a configuration (KIP-339). The last two are for lists.
const (
	ConfigSet      int8 = 0
	ConfigDelete   int8 = 1
	ConfigAppend   int8 = 2
	ConfigSubtract int8 = 3
)

// AlterConfigsReply is the response to AlterConfigs.
type AlterConfigsReply struct{ Resources []ConfigAlterationReply }

// ConfigAlterationReply is the outcome for one resource.
type ConfigAlterationReply struct {
	Code   Code
	Reason string
	Type   int8
	Name   string
}

// Sources and types of configuration values, as in Kafka's DescribeConfigsResponse.
const (
	SourceTopic         int8 = 1
	SourceBroker        int8 = 2
	SourceAllBrokers    int8 = 3 // DYNAMIC_DEFAULT_BROKER_CONFIG
	SourceStaticBroker  int8 = 4
	SourceDefault       int8 = 5
	ConfigTypeBoolean   int8 = 1
	ConfigTypeString    int8 = 2
	ConfigTypeInt       int8 = 3
	ConfigTypeShort     int8 = 4
	ConfigTypeLong      int8 = 5
	ConfigTypeDouble    int8 = 6
	ConfigTypeList      int8 = 7
	ConfigTypeClass     int8 = 8
	ConfigTypePassword  int8 = 9
	ConfigSourceUnknown int8 = 0
)

// Config is a configuration value and its source.
type Config struct {
	Key, Value string
	Source     int8
	Type       int8
	ReadOnly   bool
	Doc        string
	Synonyms   []ConfigSynonym
}

// ConfigSynonym is one source of a value. Synonyms are listed in order of precedence.
type ConfigSynonym struct {
	Key, Value string
	Source     int8
}

// DescribeConfigs reads configurations.
type DescribeConfigs struct{ Resources []ConfigResource }

// ConfigResource selects the keys of one resource; nil Keys means all.
type ConfigResource struct {
	Type int8
	Name string
	Keys []string
	All  bool
}

// DescribeConfigsReply is the response to DescribeConfigs.
type DescribeConfigsReply struct{ Resources []ConfigResourceReply }

// ConfigResourceReply is one resource's values, in key order.
type ConfigResourceReply struct {
	Code    Code
	Reason  string
	Type    int8
	Name    string
	Configs []Config
}

// DescribeCluster describes the brokers and the controller.
type DescribeCluster struct{ IncludeFenced bool }

// DescribeClusterReply is the response to DescribeCluster.
type DescribeClusterReply struct {
	ClusterID  string
	Controller NodeID
	Brokers    []Broker
}

// FindCoordinator looks up the coordinator of each key. Type is 0 for groups, 1 for transactions and 2 for share
// groups.
type FindCoordinator struct {
	Type int8
	Keys []string
}

// FindCoordinatorReply is the response to FindCoordinator.
type FindCoordinatorReply struct{ Coordinators []CoordinatorReply }

// CoordinatorReply is one coordinator; Node is -1 where there is none.
type CoordinatorReply struct {
	Code   Code
	Reason string
	Key    string
	Node   NodeID
	Host   string
	Port   int32
}

// InitProducerID requests a producer ID.
type InitProducerID struct {
	Transactional   bool
	TransactionalID string
	TimeoutMs       int32
	ProducerID      int64 // -1 for none
	ProducerEpoch   int16 // -1 for none
}

// InitProducerIDReply is the response to InitProducerID.
type InitProducerIDReply struct {
	Code          Code
	ProducerID    int64 // -1 on error
	ProducerEpoch int16 // -1 on error
}

func (*Produce) body()                      {}
func (*ProduceReply) body()                 {}
func (*Fetch) body()                        {}
func (*FetchReply) body()                   {}
func (*ListOffsets) body()                  {}
func (*ListOffsetsReply) body()             {}
func (*Metadata) body()                     {}
func (*MetadataReply) body()                {}
func (*CreateTopics) body()                 {}
func (*CreateTopicsReply) body()            {}
func (*DeleteTopics) body()                 {}
func (*DeleteTopicsReply) body()            {}
func (*CreatePartitions) body()             {}
func (*CreatePartitionsReply) body()        {}
func (*AlterConfigs) body()                 {}
func (*AlterConfigsReply) body()            {}
func (*DescribeConfigs) body()              {}
func (*DescribeConfigsReply) body()         {}
func (*DescribeCluster) body()              {}
func (*DescribeClusterReply) body()         {}
func (*FindCoordinator) body()              {}
func (*FindCoordinatorReply) body()         {}
func (*InitProducerID) body()               {}
func (*InitProducerIDReply) body()          {}
func (*DeleteRecords) body()                {}
func (*DeleteRecordsReply) body()           {}
func (*OffsetForLeaderEpoch) body()         {}
func (*OffsetForLeaderEpochReply) body()    {}
func (*DescribeTopicPartitions) body()      {}
func (*DescribeTopicPartitionsReply) body() {}
