package kafka

// responseSchemas holds the layouts of inter-broker responses, in the one version that brokers use.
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
	{KeyVote, quorumResponse(i32, i16, i32, i32, i8)},
	{KeyBeginQuorumEpoch, quorumResponse(i32, i16, i32, i32)},
	{KeyEndQuorumEpoch, quorumResponse(i32, i16, i32, i32)},
	{KeyFetchSnapshot, []field{
		i32, i16,
		list(56, str, list(120,
			i32, i16, structure(i64, i32), i64, i64, rawBytes, tagged(0, kindTaggedStruct, i32, i32),
		)),
		tagged(0, kindTaggedStruct, list(40, i32, str, i16)),
	}},
}

// quorumResponse describes a Raft response with the given partition fields, followed by node endpoints.
func quorumResponse(partition ...field) []field {
	return []field{
		i16, list(56, str, list(32, partition...)),
		tagged(0, kindTaggedStruct, list(40, i32, str, i16)),
	}
}
