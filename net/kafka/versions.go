package kafka

// Key is the number of an API in a request header.
type Key int16

// The APIs that clients are served.
const (
	KeyProduce                 Key = 0
	KeyFetch                   Key = 1
	KeyListOffsets             Key = 2
	KeyMetadata                Key = 3
	KeyFindCoordinator         Key = 10
	KeyAPIVersions             Key = 18
	KeyCreateTopics            Key = 19
	KeyDeleteTopics            Key = 20
	KeyDeleteRecords           Key = 21
	KeyInitProducerID          Key = 22
	KeyOffsetForLeaderEpoch    Key = 23
	KeyDescribeConfigs         Key = 32
	KeyAlterConfigs            Key = 33
	KeyCreatePartitions        Key = 37
	KeyElectLeaders            Key = 43
	KeyIncrementalAlterConfigs Key = 44
	KeyAlterReassignments      Key = 45 // AlterPartitionReassignments
	KeyListReassignments       Key = 46 // ListPartitionReassignments
	KeyDescribeQuorum          Key = 55
	KeyUpdateFeatures          Key = 57
	KeyDescribeCluster         Key = 60
	KeyUnregisterBroker        Key = 64
	KeyDescribeTopicPartitions Key = 75
	KeyAddRaftVoter            Key = 80
	KeyRemoveRaftVoter         Key = 81
)

// The APIs that only brokers are served, beside Fetch and ApiVersions.
const (
	KeyVote                Key = 52
	KeyBeginQuorumEpoch    Key = 53
	KeyEndQuorumEpoch      Key = 54
	KeyAlterPartition      Key = 56
	KeyEnvelope            Key = 58
	KeyFetchSnapshot       Key = 59
	KeyBrokerRegistration  Key = 62
	KeyBrokerHeartbeat     Key = 63
	KeyAllocateProducerIDs Key = 67
	// KeyIntroduce is none of Kafka's, and far from where its keys grow (docs/internals/protocol/brokers.md).
	KeyIntroduce Key = 20_000
)

// API is one row of the version table.
type API struct {
	Key  Key
	Name string
	// Advertised is the lowest version that ApiVersions tells, Served the lowest that is really answered, Max the
	// highest of both.
	Advertised, Served, Max int16
	// Flexible is the first version with compact lengths and tagged fields (KIP-482).
	Flexible int16
}

// Table is what one listener answers, in key order, as ApiVersions lists it.
type Table []API

// apis is the table of the listeners for clients.
//
// Produce is advertised from 0 but served from 3: librdkafka before 2.11.1 takes a range that lacks version 0 as "no
// compression" and silently sends everything uncompressed (KAFKA-18659). It never sends the versions in between.
//
// Versions 17 and 18 of Fetch only add fields that replicas set.
var apis = [...]API{ //pure:ok constant table; Go has no constant arrays
	{KeyProduce, "Produce", 0, 3, 13, 9},
	{KeyFetch, "Fetch", 4, 4, 18, 12},
	{KeyListOffsets, "ListOffsets", 1, 1, 11, 6},
	{KeyMetadata, "Metadata", 0, 0, 13, 9},
	{KeyFindCoordinator, "FindCoordinator", 0, 0, 6, 3},
	{KeyAPIVersions, "ApiVersions", 0, 0, 4, 3},
	{KeyCreateTopics, "CreateTopics", 2, 2, 7, 5},
	{KeyDeleteTopics, "DeleteTopics", 1, 1, 6, 4},
	{KeyDeleteRecords, "DeleteRecords", 0, 0, 2, 2},
	{KeyInitProducerID, "InitProducerId", 0, 0, 5, 2},
	{KeyOffsetForLeaderEpoch, "OffsetForLeaderEpoch", 2, 2, 4, 4},
	{KeyDescribeConfigs, "DescribeConfigs", 1, 1, 4, 4},
	{KeyAlterConfigs, "AlterConfigs", 0, 0, 2, 2},
	{KeyCreatePartitions, "CreatePartitions", 0, 0, 3, 2},
	{KeyElectLeaders, "ElectLeaders", 0, 0, 2, 2},
	{KeyIncrementalAlterConfigs, "IncrementalAlterConfigs", 0, 0, 1, 1},
	{KeyAlterReassignments, "AlterPartitionReassignments", 0, 0, 1, 0},
	{KeyListReassignments, "ListPartitionReassignments", 0, 0, 0, 0},
	{KeyDescribeQuorum, "DescribeQuorum", 0, 0, 2, 0},
	{KeyUpdateFeatures, "UpdateFeatures", 0, 0, 2, 0},
	{KeyDescribeCluster, "DescribeCluster", 0, 0, 2, 0},
	{KeyUnregisterBroker, "UnregisterBroker", 0, 0, 0, 0},
	{KeyDescribeTopicPartitions, "DescribeTopicPartitions", 0, 0, 0, 0},
	{KeyAddRaftVoter, "AddRaftVoter", 0, 0, 1, 0},
	{KeyRemoveRaftVoter, "RemoveRaftVoter", 0, 0, 0, 0},
}

// brokerAPIs is the table of the listener for brokers: one version of each, the newest in which Kafka's own brokers speak them. ApiVersions
// tells them apart on the day on which there are two.
var brokerAPIs = [...]API{ //pure:ok constant table; Go has no constant arrays
	{KeyFetch, "Fetch", 18, 18, 18, 12},
	{KeyAPIVersions, "ApiVersions", 0, 0, 4, 3},
	{KeyVote, "Vote", 2, 2, 2, 0},
	{KeyBeginQuorumEpoch, "BeginQuorumEpoch", 1, 1, 1, 1},
	{KeyEndQuorumEpoch, "EndQuorumEpoch", 1, 1, 1, 1},
	{KeyAlterPartition, "AlterPartition", 3, 3, 3, 0},
	{KeyEnvelope, "Envelope", 0, 0, 0, 0},
	{KeyFetchSnapshot, "FetchSnapshot", 1, 1, 1, 0},
	{KeyBrokerRegistration, "BrokerRegistration", 4, 4, 4, 0},
	{KeyBrokerHeartbeat, "BrokerHeartbeat", 1, 1, 1, 0},
	{KeyAllocateProducerIDs, "AllocateProducerIds", 0, 0, 0, 0},
	{KeyIntroduce, "Introduce", 0, 0, 0, 0},
}

// APIs is the table of the listeners for clients. Do not change it.
func APIs() Table { return apis[:] }

// BrokerAPIs is the table of the listener for brokers. Do not change it.
func BrokerAPIs() Table { return brokerAPIs[:] }

// Lookup finds the row of key.
func (t Table) Lookup(key Key) (API, bool) {
	for i := range t {
		if t[i].Key == key {
			return t[i], true
		}
	}
	return API{}, false
}

// Lookup finds the row of key among the APIs for clients.
func Lookup(key Key) (API, bool) { return APIs().Lookup(key) }

// Serves reports whether version is answered.
func (a API) Serves(version int16) bool { return version >= a.Served && version <= a.Max }

// IsFlexible reports whether version has compact lengths and tagged fields.
func (a API) IsFlexible(version int16) bool { return version >= a.Flexible }
