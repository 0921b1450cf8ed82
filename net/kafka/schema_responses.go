package kafka

// responseSchemas holds the layouts of inter-broker responses, in the one version that brokers use. Responses to
// forwarded client requests arrive inside an Envelope.
var responseSchemas = [...]schema{ //pure:ok constant table; Go has no constant arrays
	{KeyFetch, []field{
		i32, i16, i32,
		list(64, str.until(12), uuid, list(240,
			i32, i16, i64, i64, i64, list(24, i64, i64).nullable(), i32, nullRaw,
			tagged(0, kindTaggedStruct, i32, i64), tagged(1, kindTaggedStruct, i32, i32),
			tagged(2, kindTaggedStruct, i64, i32),
		)),
		tagged(0, kindTaggedStruct, list(56, i32, str, i32, nullStr)),
	}},
	{KeyCreateTopics, []field{
		i32,
		list(232, str, uuid, i16, nullStr, i32, i16, list(120, str, nullStr, i8, i8, i8).nullable(),
			tagged(0, kindTaggedStruct, i16)),
	}},
	{KeyDeleteTopics, []field{i32, list(128, nullStr, uuid, i16, nullStr)}},
	{KeyAlterConfigs, []field{i32, list(112, i16, nullStr, i8, str)}},
	{KeyCreatePartitions, []field{i32, list(96, str, i16, nullStr)}},
	{KeyElectLeaders, []field{i32, i16.v(1), list(48, str, list(80, i32, i16, nullStr))}},
	{KeyIncrementalAlterConfigs, []field{i32, list(112, i16, nullStr, i8, str)}},
	{KeyAlterReassignments, []field{i32, i8.v(1), i16, nullStr, list(48, str, list(80, i32, i16, nullStr))}},
	{KeyDescribeQuorum, []field{
		i16, nullStr,
		list(56, str, list(128, i32, i16, nullStr, i32, i32, i64, quorumMembers(), quorumMembers())),
		list(40, i32, list(56, str, str, i16)),
	}},
	{KeyUpdateFeatures, []field{i32, i16, nullStr, list(96, str, i16, nullStr).until(1)}},
	{KeyCreateACLs, []field{i32, list(48, i16, nullStr)}},
	{KeyDeleteACLs, []field{i32, list(96, i16, nullStr, list(160, i16, nullStr, i8, str, i8, str, str, i8, i8))}},
	{KeyAlterQuotas, []field{i32, list(80, i16, nullStr, list(48, str, nullStr))}},
	{KeyAlterCredentials, []field{i32, list(96, str, i16, nullStr)}},
	{KeyUnregisterBroker, []field{i32, i16, nullStr}},
	{KeyAddRaftVoter, []field{i32, i16, nullStr}},
	{KeyRemoveRaftVoter, []field{i32, i16, nullStr}},
	{KeyVote, quorumResponse(i32, i16, i32, i32, i8)},
	{KeyBeginQuorumEpoch, quorumResponse(i32, i16, i32, i32)},
	{KeyEndQuorumEpoch, quorumResponse(i32, i16, i32, i32)},
	{KeyAlterPartition, []field{
		i32, i16,
		list(64, str.until(1), uuid.v(2), list(72, i32, i16, i32, i32, flatList(4, i32), i8.v(1), i32)),
	}},
	{KeyEnvelope, []field{nullRaw, i16}},
	{KeyFetchSnapshot, []field{
		i32, i16,
		list(56, str, list(120,
			i32, i16, structure(i64, i32), i64, i64, rawBytes, tagged(0, kindTaggedStruct, i32, i32),
		)),
		tagged(0, kindTaggedStruct, list(40, i32, str, i16)),
	}},
	{KeyBrokerRegistration, []field{i32, i16, i64}},
	{KeyBrokerHeartbeat, []field{i32, i16, i8, i8, i8}},
	{KeyAllocateProducerIDs, []field{i32, i16, i64, i32}},
	{KeyRelayTxn, []field{list(8, i16, i32)}},
	{KeyRelayShare, []field{list(128, i16, str, shareState(), i64)}},
	{KeyCommitTier, []field{i16, i8, i64}},
	{KeyIntroduce, []field{i32, uuid, str, uuid, list(40, i32, uuid, str)}},
}

// quorumMembers describes the voter or observer list of a DescribeQuorum response.
func quorumMembers() field { return list(144, i32, uuid, i64, i64, i64) }

// quorumResponse describes a Raft response with the given partition fields, followed by node endpoints.
func quorumResponse(partition ...field) []field {
	return []field{
		i16, list(56, str, list(32, partition...)),
		tagged(0, kindTaggedStruct, list(40, i32, str, i16)),
	}
}
