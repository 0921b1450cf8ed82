package clusterstate

import "slices"

// The kinds of state.
const (
	Records         Name = "topics and records"
	TopicConfigs    Name = "effective topic configs"
	TopicPolicies   Name = "durability, protection and tiering configs"
	Placement       Name = "replica placements and remote objects"
	DeletedTopics   Name = "deleted topics"
	Schemas         Name = "schemas"
	GroupOffsets    Name = "offsets of consumer and streams groups"
	ShareOffsets    Name = "start offsets of share groups"
	ShareDeliveries Name = "delivery counts and later acknowledgements"
	GroupConfigs    Name = "group configs"
	Members         Name = "group members and streams topologies"
	Transactions    Name = "transactional IDs and producer ID blocks"
	Users           Name = "users"
	ACLs            Name = "ACLs"
	Quotas          Name = "quotas"
	ClusterDefaults Name = "dynamic cluster defaults"
	ClientMetrics   Name = "client metrics subscriptions"
	BrokerConfigs   Name = "dynamic configs of single brokers"
	Throttles       Name = "replication throttles and healing pauses"
	StaticConfigs   Name = "configuration files"
	Mirrors         Name = "mirrors"
	Brokers         Name = "brokers, voters, feature levels and backup times"
)

// Kinds returns all kinds of state.
func Kinds() []Kind { return slices.Concat(topicKinds(), groupKinds(), clusterKinds()) }

// answers returns a row. A restore has what a backup has, and a failback copies with a mirror.
func answers(backup, mirror Answer, undelete Treatment) [methodCount]Answer {
	return [...]Answer{
		Backup: backup, Restore: backup, Mirror: mirror, Failback: mirror, Undelete: {Treatment: undelete},
	}
}

// neverCopied returns the row of a kind that stays in its cluster.
func neverCopied(reason string, undelete Treatment) [methodCount]Answer {
	return answers(Answer{Omitted, reason}, Answer{Omitted, reason}, undelete)
}

// reportedByBackups is neverCopied for a kind that an operator may want to save before the cluster is lost.
func reportedByBackups(reason string) [methodCount]Answer {
	return answers(Answer{Reported, reason}, Answer{Omitted, reason}, Unaffected)
}

func carried() Answer { return Answer{Treatment: Carried} }

func topicKinds() []Kind {
	return []Kind{
		{Records, "log metadata/TopicRecord metadata/RemoveTopicRecord", answers(carried(), carried(), Carried)},
		{TopicConfigs, "metadata/ConfigRecord config/ResourceTopic", answers(carried(), carried(), Carried)},
		{TopicPolicies, "config/ResourceTopic", answers(
			Answer{Carried, "a default from a configuration file is only reported, if the new cluster has another"},
			Answer{Omitted, "each cluster has its own, except that the copy of a tiered topic starts tiered"},
			Carried)},
		{
			Placement,
			"metadata/PartitionRecord metadata/PartitionChangeRecord metadata/TierRecord metadata/PurgeRecord",
			neverCopied("each cluster places and uploads the records itself", Carried),
		},
		{
			DeletedTopics,
			"metadata/TopicNameRecord metadata/AutoCreatedRecord metadata/RemovedIDsRecord group/keyTrashedOffset",
			reportedByBackups("clients cannot read the trash, so a topic must be undeleted to be copied"),
		},
		{Schemas, "topic/SchemasTopic", answers(
			carried(), Answer{OnRequest, "--topics that match __schemas, or --schema-registry"}, Unaffected)},
	}
}

func groupKinds() []Kind {
	return []Kind{
		{
			GroupOffsets, "topic/OffsetsTopic group/keyOffset group/keyLegacyOffset",
			answers(carried(), carried(), Carried),
		},
		{ShareOffsets, "group/keyShareState", answers(carried(), carried(), Carried)},
		{
			ShareDeliveries, "group/keyShareState",
			neverCopied("a share group receives every record from its start offset again", Carried),
		},
		{GroupConfigs, "config/ResourceGroup", answers(carried(), carried(), Unaffected)},
		{
			Members,
			"group/keyClassicGroup group/keyGroupEpoch group/keyMember group/keyAssignmentEpoch group/keyTarget " +
				"group/keyAssignment group/keyShareGroup group/keyShareMember group/keyStreamsEpoch " +
				"group/keyStreamsMember group/keyStreamsAssignmentEpoch group/keyStreamsTarget " +
				"group/keyStreamsAssignment group/keyStreamsTopology",
			neverCopied("members join again, and send their subscriptions and topology", Unaffected),
		},
		{
			Transactions, "topic/TransactionsTopic txn/keyType metadata/ProducerIDsRecord",
			neverCopied("the logs have each outcome, and transactional producers initialize again", Unaffected),
		},
	}
}

func clusterKinds() []Kind {
	access := func(flag string) [methodCount]Answer { return answers(carried(), Answer{OnRequest, flag}, Unaffected) }
	return []Kind{
		{Users, "metadata/CredentialRecord metadata/RemoveCredentialRecord", access("--copy users")},
		{ACLs, "metadata/ACLRecord metadata/RemoveACLRecord", access("--copy acls")},
		{Quotas, "metadata/QuotaRecord", access("--copy quotas")},
		{ClusterDefaults, "config/ResourceBroker", answers(carried(),
			Answer{Reported, "they would change the target's own topics, so each copy gets its values as configs"},
			Unaffected)},
		{ClientMetrics, "config/ResourceClientMetrics", answers(carried(),
			Answer{Reported, "they belong to the monitoring of each cluster"}, Unaffected)},
		{
			BrokerConfigs, "config/ResourceBroker config/ResourceBrokerLogger",
			reportedByBackups("another cluster has other brokers"),
		},
		{
			Throttles, "config/ResourceBroker config/ResourceTopic",
			neverCopied("they belong to work in progress on one cluster's brokers", Unaffected),
		},
		{StaticConfigs, "file", neverCopied("deploy them with the brokers, including defaults for groups", Unaffected)},
		{
			Mirrors, "metadata/MirrorRecord metadata/OriginRecord metadata/FenceRecord",
			reportedByBackups("brokers do not disclose their credentials, so their topics are copied as ordinary ones"),
		},
		{
			Brokers,
			"topic/LogName metadata/RegisterBrokerRecord metadata/UnregisterBrokerRecord " +
				"metadata/BrokerRegistrationChangeRecord metadata/FeatureLevelRecord metadata/BackupRecord " +
				"metadata/SpreadGoalRecord metadata/QuorumGoalRecord " +
				"metadata/NoOpRecord metadata/TestRecord",
			neverCopied("they describe one cluster", Unaffected),
		},
	}
}
