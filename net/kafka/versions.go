package kafka

// Key is a Kafka API key.
type Key int16

// Client APIs.
const (
	KeyProduce                 Key = 0
	KeyFetch                   Key = 1
	KeyListOffsets             Key = 2
	KeyMetadata                Key = 3
	KeyOffsetCommit            Key = 8
	KeyOffsetFetch             Key = 9
	KeyFindCoordinator         Key = 10
	KeyJoinGroup               Key = 11
	KeyHeartbeat               Key = 12
	KeyLeaveGroup              Key = 13
	KeySyncGroup               Key = 14
	KeyDescribeGroups          Key = 15
	KeyListGroups              Key = 16
	KeySASLHandshake           Key = 17
	KeyAPIVersions             Key = 18
	KeyCreateTopics            Key = 19
	KeyDeleteTopics            Key = 20
	KeyDeleteRecords           Key = 21
	KeyInitProducerID          Key = 22
	KeyOffsetForLeaderEpoch    Key = 23
	KeyAddPartitionsToTxn      Key = 24
	KeyAddOffsetsToTxn         Key = 25
	KeyEndTxn                  Key = 26
	KeyWriteTxnMarkers         Key = 27
	KeyTxnOffsetCommit         Key = 28
	KeyDescribeACLs            Key = 29
	KeyCreateACLs              Key = 30
	KeyDeleteACLs              Key = 31
	KeyDescribeConfigs         Key = 32
	KeyAlterConfigs            Key = 33
	KeyAlterReplicaLogDirs     Key = 34
	KeyDescribeLogDirs         Key = 35
	KeySASLAuthenticate        Key = 36
	KeyCreatePartitions        Key = 37
	KeyDeleteGroups            Key = 42
	KeyElectLeaders            Key = 43
	KeyIncrementalAlterConfigs Key = 44
	KeyAlterReassignments      Key = 45 // AlterPartitionReassignments
	KeyListReassignments       Key = 46 // ListPartitionReassignments
	KeyOffsetDelete            Key = 47
	KeyDescribeQuotas          Key = 48 // DescribeClientQuotas
	KeyAlterQuotas             Key = 49 // AlterClientQuotas
	KeyDescribeCredentials     Key = 50 // DescribeUserScramCredentials
	KeyAlterCredentials        Key = 51 // AlterUserScramCredentials
	KeyDescribeQuorum          Key = 55
	KeyUpdateFeatures          Key = 57
	KeyDescribeCluster         Key = 60
	KeyDescribeProducers       Key = 61
	KeyUnregisterBroker        Key = 64
	KeyDescribeTransactions    Key = 65
	KeyListTransactions        Key = 66
	KeyConsumerGroupHeartbeat  Key = 68
	KeyConsumerGroupDescribe   Key = 69
	KeyListConfigResources     Key = 74
	KeyDescribeTopicPartitions Key = 75
	KeyAddRaftVoter            Key = 80
	KeyRemoveRaftVoter         Key = 81
)

// Client APIs of delegation tokens. They only answer that the feature is disabled.
const (
	KeyCreateDelegationToken   Key = 38
	KeyRenewDelegationToken    Key = 39
	KeyExpireDelegationToken   Key = 40
	KeyDescribeDelegationToken Key = 41
)

// Client APIs of share groups.
const (
	KeyShareGroupHeartbeat       Key = 76
	KeyShareGroupDescribe        Key = 77
	KeyShareFetch                Key = 78
	KeyShareAcknowledge          Key = 79
	KeyDescribeShareGroupOffsets Key = 90
	KeyAlterShareGroupOffsets    Key = 91
	KeyDeleteShareGroupOffsets   Key = 92
)

// Client APIs of streams groups.
const (
	KeyStreamsGroupHeartbeat Key = 88
	KeyStreamsGroupDescribe  Key = 89
)

// Inter-broker APIs. Brokers also use Fetch and ApiVersions.
const (
	KeyVote             Key = 52
	KeyBeginQuorumEpoch Key = 53
	KeyEndQuorumEpoch   Key = 54
	KeyFetchSnapshot    Key = 59
	// KeyMessage carries an event.WireMessage. It is far above Kafka's key range (docs/internals/protocol/brokers.md).
	KeyMessage Key = 20_100
	// KeyHello marks the frame with an event.Hello, which starts an inter-broker connection. It is not an API.
	KeyHello Key = 20_101
)

// API is one row of the version table.
type API struct {
	Key  Key
	Name string
	// Advertised is the lowest version listed by ApiVersions, and Served the lowest actually supported. Max is the
	// highest version for both.
	Advertised, Served, Max int16
	// Flexible is the first version with compact lengths and tagged fields (KIP-482).
	Flexible int16
}

// Table lists the APIs of one listener in key order, as ApiVersions returns them.
type Table []API

// apis is the table for client listeners.
//
// Produce is advertised from version 0 but served from 3. If version 0 is missing, librdkafka before 2.11.1 silently
// disables compression (KAFKA-18659). It never actually sends versions below 3.
//
// Fetch versions 17 and 18 only add fields that replicas set.
var apis = [...]API{ //pure:ok constant table; Go has no constant arrays
	{KeyProduce, "Produce", 0, 3, 13, 9},
	{KeyFetch, "Fetch", 4, 4, 18, 12},
	{KeyListOffsets, "ListOffsets", 1, 1, 11, 6},
	{KeyMetadata, "Metadata", 0, 0, 13, 9},
	{KeyOffsetCommit, "OffsetCommit", 2, 2, 10, 8},
	{KeyOffsetFetch, "OffsetFetch", 1, 1, 10, 6},
	{KeyFindCoordinator, "FindCoordinator", 0, 0, 6, 3},
	{KeyJoinGroup, "JoinGroup", 0, 0, 9, 6},
	{KeyHeartbeat, "Heartbeat", 0, 0, 4, 4},
	{KeyLeaveGroup, "LeaveGroup", 0, 0, 5, 4},
	{KeySyncGroup, "SyncGroup", 0, 0, 5, 4},
	{KeyDescribeGroups, "DescribeGroups", 0, 0, 6, 5},
	{KeyListGroups, "ListGroups", 0, 0, 5, 3},
	{KeySASLHandshake, "SaslHandshake", 0, 0, 1, anyVersion},
	{KeyAPIVersions, "ApiVersions", 0, 0, 5, 3},
	{KeyCreateTopics, "CreateTopics", 2, 2, 7, 5},
	{KeyDeleteTopics, "DeleteTopics", 1, 1, 6, 4},
	{KeyDeleteRecords, "DeleteRecords", 0, 0, 2, 2},
	{KeyInitProducerID, "InitProducerId", 0, 0, 5, 2},
	{KeyOffsetForLeaderEpoch, "OffsetForLeaderEpoch", 2, 2, 4, 4},
	{KeyAddPartitionsToTxn, "AddPartitionsToTxn", 0, 0, 5, 3},
	{KeyAddOffsetsToTxn, "AddOffsetsToTxn", 0, 0, 4, 3},
	{KeyEndTxn, "EndTxn", 0, 0, 5, 3},
	{KeyWriteTxnMarkers, "WriteTxnMarkers", 1, 1, 2, 1},
	{KeyTxnOffsetCommit, "TxnOffsetCommit", 0, 0, 6, 3},
	{KeyDescribeACLs, "DescribeAcls", 1, 1, 3, 2},
	{KeyCreateACLs, "CreateAcls", 1, 1, 3, 2},
	{KeyDeleteACLs, "DeleteAcls", 1, 1, 3, 2},
	{KeyDescribeConfigs, "DescribeConfigs", 1, 1, 4, 4},
	{KeyAlterConfigs, "AlterConfigs", 0, 0, 2, 2},
	{KeyAlterReplicaLogDirs, "AlterReplicaLogDirs", 1, 1, 2, 2},
	{KeyDescribeLogDirs, "DescribeLogDirs", 1, 1, 5, 2},
	{KeySASLAuthenticate, "SaslAuthenticate", 0, 0, 2, 2},
	{KeyCreatePartitions, "CreatePartitions", 0, 0, 3, 2},
	{KeyCreateDelegationToken, "CreateDelegationToken", 1, 1, 3, 2},
	{KeyRenewDelegationToken, "RenewDelegationToken", 1, 1, 2, 2},
	{KeyExpireDelegationToken, "ExpireDelegationToken", 1, 1, 2, 2},
	{KeyDescribeDelegationToken, "DescribeDelegationToken", 1, 1, 3, 2},
	{KeyDeleteGroups, "DeleteGroups", 0, 0, 3, 2},
	{KeyElectLeaders, "ElectLeaders", 0, 0, 2, 2},
	{KeyIncrementalAlterConfigs, "IncrementalAlterConfigs", 0, 0, 1, 1},
	{KeyAlterReassignments, "AlterPartitionReassignments", 0, 0, 1, 0},
	{KeyListReassignments, "ListPartitionReassignments", 0, 0, 0, 0},
	{KeyOffsetDelete, "OffsetDelete", 0, 0, 0, anyVersion},
	{KeyDescribeQuotas, "DescribeClientQuotas", 0, 0, 1, 1},
	{KeyAlterQuotas, "AlterClientQuotas", 0, 0, 1, 1},
	{KeyDescribeCredentials, "DescribeUserScramCredentials", 0, 0, 0, 0},
	{KeyAlterCredentials, "AlterUserScramCredentials", 0, 0, 0, 0},
	{KeyDescribeQuorum, "DescribeQuorum", 0, 0, 2, 0},
	{KeyUpdateFeatures, "UpdateFeatures", 0, 0, 2, 0},
	{KeyDescribeCluster, "DescribeCluster", 0, 0, 2, 0},
	{KeyDescribeProducers, "DescribeProducers", 0, 0, 0, 0},
	{KeyUnregisterBroker, "UnregisterBroker", 0, 0, 0, 0},
	{KeyDescribeTransactions, "DescribeTransactions", 0, 0, 0, 0},
	{KeyListTransactions, "ListTransactions", 0, 0, 2, 0},
	{KeyConsumerGroupHeartbeat, "ConsumerGroupHeartbeat", 0, 0, 1, 0},
	{KeyConsumerGroupDescribe, "ConsumerGroupDescribe", 0, 0, 1, 0},
	{KeyListConfigResources, "ListConfigResources", 0, 0, 1, 0},
	{KeyDescribeTopicPartitions, "DescribeTopicPartitions", 0, 0, 0, 0},
	{KeyShareGroupHeartbeat, "ShareGroupHeartbeat", 1, 1, 1, 0},
	{KeyShareGroupDescribe, "ShareGroupDescribe", 1, 1, 1, 0},
	{KeyShareFetch, "ShareFetch", 1, 1, 2, 0},
	{KeyShareAcknowledge, "ShareAcknowledge", 1, 1, 2, 0},
	{KeyAddRaftVoter, "AddRaftVoter", 0, 0, 1, 0},
	{KeyRemoveRaftVoter, "RemoveRaftVoter", 0, 0, 0, 0},
	{KeyStreamsGroupHeartbeat, "StreamsGroupHeartbeat", 0, 0, 1, 0},
	{KeyStreamsGroupDescribe, "StreamsGroupDescribe", 0, 0, 1, 0},
	{KeyDescribeShareGroupOffsets, "DescribeShareGroupOffsets", 0, 0, 1, 0},
	{KeyAlterShareGroupOffsets, "AlterShareGroupOffsets", 0, 0, 0, 0},
	{KeyDeleteShareGroupOffsets, "DeleteShareGroupOffsets", 0, 0, 0, 0},
}

// brokerAPIs is the table for the inter-broker listener. It has one version of each API, the latest that Kafka
// brokers use. ApiVersions is included so that future versions can be negotiated.
var brokerAPIs = [...]API{ //pure:ok constant table; Go has no constant arrays
	{KeyFetch, "Fetch", 18, 18, 18, 12},
	{KeyAPIVersions, "ApiVersions", 0, 0, 4, 3},
	{KeyVote, "Vote", 2, 2, 2, 0},
	{KeyBeginQuorumEpoch, "BeginQuorumEpoch", 1, 1, 1, 1},
	{KeyEndQuorumEpoch, "EndQuorumEpoch", 1, 1, 1, 1},
	{KeyFetchSnapshot, "FetchSnapshot", 1, 1, 1, 0},
	{KeyMessage, "Message", 0, 0, 0, 0},
}

// NumAPIs is the length of APIs().
const NumAPIs = len(apis)

// APIs returns the table for client listeners. The caller must not modify it.
func APIs() Table { return apis[:] }

// BrokerAPIs returns the table for the inter-broker listener. The caller must not modify it.
func BrokerAPIs() Table { return brokerAPIs[:] }

// Lookup returns the entry for key.
func (t Table) Lookup(key Key) (API, bool) {
	for i := range t {
		if t[i].Key == key {
			return t[i], true
		}
	}
	return API{}, false
}

// Lookup returns the client API entry for key.
func Lookup(key Key) (API, bool) { return APIs().Lookup(key) }

// Serves reports whether version is supported.
func (a API) Serves(version int16) bool { return version >= a.Served && version <= a.Max }

// IsFlexible reports whether version has compact lengths and tagged fields.
func (a API) IsFlexible(version int16) bool { return version >= a.Flexible }
