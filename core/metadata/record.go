package metadata

import "github.com/highwater-log/highwater/core/event"

// Record is a metadata log record: a pointer to one of the package's structs, which use Kafka's fields and API
// keys. Sources: Kafka's metadata record schemas; KIP-500, KIP-631, KIP-858, KIP-966.
type Record interface {
	// apiKey returns Kafka's ID for the schema.
	apiKey() int16
	// version returns the lowest schema version that can represent the record, which Append uses.
	version() int16
}

// API keys of the metadata records.
const (
	keyRegisterBroker           = 0
	keyUnregisterBroker         = 1
	keyTopic                    = 2
	keyPartition                = 3
	keyConfig                   = 4
	keyPartitionChange          = 5
	keyRemoveTopic              = 9
	keyFeatureLevel             = 12
	keyProducerIDs              = 15
	keyBrokerRegistrationChange = 17
	keyNoOp                     = 20
)

// VersionFeature is the feature whose level determines the record formats. This release supports MinVersion to
// MaxVersion (Kafka's 3.9-IV0). Records are always written in that format, so no lower level is supported.
const (
	VersionFeature       = "metadata.version"
	MinVersion     int16 = 21
	MaxVersion           = event.MetadataVersion
)

// NoLeader is the leader of a partition that has none. LeaderUnchanged is the Leader of a PartitionChangeRecord that
// leaves leader and leader epoch alone.
const (
	NoLeader        event.NodeID = -1
	LeaderUnchanged event.NodeID = -2
)

// RegisterBrokerRecord registers a broker incarnation.
type RegisterBrokerRecord struct {
	Broker               event.NodeID
	MigratingZK          bool // unused; kept so that the schema round-trips
	Incarnation          event.UUID
	Epoch                int64 // the broker epoch: the offset of this record
	Endpoints            []event.Endpoint
	Features             []event.Feature
	Rack                 string // "" for none
	Fenced               bool
	InControlledShutdown bool
	Directories          []event.UUID
	Offline              []event.UUID  // see Broker; nil for none
	Slow                 bool          // only set in snapshots
	Layout               *event.Layout // see Broker; nil for none
}

// UnregisterBrokerRecord removes a broker.
type UnregisterBrokerRecord struct {
	Broker event.NodeID
	Epoch  int64
}

// TopicRecord creates a topic with no partitions.
type TopicRecord struct {
	Name string
	ID   event.UUID
}

// PartitionRecord creates a partition.
type PartitionRecord struct {
	Partition      int32
	Topic          event.UUID
	Replicas       []event.NodeID // in order of preference
	ISR            []event.NodeID
	Removing       []event.NodeID
	Adding         []event.NodeID
	Leader         event.NodeID
	Recovering     int8 // 1 while the leader recovers from an unclean election
	LeaderEpoch    int32
	PartitionEpoch int32
	Directories    []event.UUID   // aligned with Replicas
	ELR            []event.NodeID // nil for none known
	LastELR        []event.NodeID // nil for none known
	// LeaderBrokerEpoch is the broker epoch that LeaderEpoch was granted to, or 0 for the leader's current one. It is
	// only set in snapshots taken while the leader was re-registering.
	LeaderBrokerEpoch int64
	Truncation        event.Truncation // only set in snapshots
	Cause             event.MoveCause  // only set in snapshots
	UncleanEpoch      int32            // only set in snapshots
	Handover          event.Handover   // only set in snapshots
	AwaitsISR         bool             // only set in snapshots
	Diverged          []event.NodeID   // only set in snapshots
}

// PartitionChangeRecord updates a partition. Nil slices, LeaderUnchanged and RecoveringUnchanged keep the current
// values. It increments the partition epoch and, if Leader is set (even to the same broker), the leader epoch.
type PartitionChangeRecord struct {
	Partition    int32
	Topic        event.UUID
	ISR          []event.NodeID
	Leader       event.NodeID
	Replicas     []event.NodeID
	Removing     []event.NodeID
	Adding       []event.NodeID
	Recovering   int8
	Directories  []event.UUID
	ELR          []event.NodeID
	LastELR      []event.NodeID
	Truncation   event.Truncation // the zero value keeps the current one
	Cause        event.MoveCause  // applies only if Adding or Removing is set
	UncleanEpoch int32            // the new leader epoch in an unclean election; 0 keeps the current value
	Handover     *event.Handover  // nil keeps the current one, unless the change makes it obsolete
	AwaitISR     bool             // false keeps Partition.AwaitsISR, unless the change makes it obsolete
	Diverged     []event.NodeID   // nil keeps those that the change does not reconcile
}

// RecoveringUnchanged is the PartitionChangeRecord.Recovering value that keeps the current state.
const RecoveringUnchanged int8 = -1

// RemoveTopicRecord removes a topic with its partitions and its configurations.
type RemoveTopicRecord struct{ Topic event.UUID }

// ConfigRecord sets one configuration of one resource, or, with Null, removes it.
type ConfigRecord struct {
	Type  int8 // one of the resource types of package event, such as event.ResourceTopic
	Name  string
	Key   string
	Value string
	Null  bool
}

// FeatureLevelRecord finalizes the level of a feature; 0 removes it.
type FeatureLevelRecord struct {
	Name  string
	Level int16
}

// ProducerIDsRecord allocates the block of producer IDs that ends before Next to Broker.
type ProducerIDsRecord struct {
	Broker event.NodeID
	Epoch  int64
	Next   int64
}

// BrokerRegistrationChangeRecord updates a registration. For each flag, -1 clears it, 0 keeps it, and 1 sets it.
type BrokerRegistrationChangeRecord struct {
	Broker               event.NodeID
	Epoch                int64
	Fenced               int8
	InControlledShutdown int8
	Slow                 int8
	Directories          []event.UUID  // nil means unchanged
	Offline              []event.UUID  // nil means unchanged
	Layout               *event.Layout // nil means unchanged
}

// NoOpRecord changes nothing but the image's offset.
type NoOpRecord struct{}

func (*RegisterBrokerRecord) apiKey() int16           { return keyRegisterBroker }
func (*UnregisterBrokerRecord) apiKey() int16         { return keyUnregisterBroker }
func (*TopicRecord) apiKey() int16                    { return keyTopic }
func (*PartitionRecord) apiKey() int16                { return keyPartition }
func (*ConfigRecord) apiKey() int16                   { return keyConfig }
func (*PartitionChangeRecord) apiKey() int16          { return keyPartitionChange }
func (*RemoveTopicRecord) apiKey() int16              { return keyRemoveTopic }
func (*FeatureLevelRecord) apiKey() int16             { return keyFeatureLevel }
func (*ProducerIDsRecord) apiKey() int16              { return keyProducerIDs }
func (*BrokerRegistrationChangeRecord) apiKey() int16 { return keyBrokerRegistrationChange }
func (*NoOpRecord) apiKey() int16                     { return keyNoOp }

func (*RegisterBrokerRecord) version() int16   { return 3 }
func (*UnregisterBrokerRecord) version() int16 { return 0 }
func (*TopicRecord) version() int16            { return 0 }
func (*ConfigRecord) version() int16           { return 0 }
func (*RemoveTopicRecord) version() int16      { return 0 }
func (*ProducerIDsRecord) version() int16      { return 0 }
func (*NoOpRecord) version() int16             { return 0 }

// version 1 added directories, and version 2 the ELR.
func (r *PartitionRecord) version() int16 {
	if r.ELR != nil || r.LastELR != nil {
		return 2
	}
	return 1
}

// version 1 added directories, and version 2 the ELR.
func (r *PartitionChangeRecord) version() int16 {
	if r.ELR != nil || r.LastELR != nil {
		return 2
	}
	if r.Directories != nil {
		return 1
	}
	return 0
}

// version 1 added controlled shutdown, and version 2 directories.
func (r *BrokerRegistrationChangeRecord) version() int16 {
	if r.Directories != nil {
		return 2
	}
	if r.InControlledShutdown != 0 {
		return 1
	}
	return 0
}
