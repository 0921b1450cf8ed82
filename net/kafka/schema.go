package kafka

// kind is the wire encoding of a field.
type kind uint8

const (
	kindFixed        kind = iota // size bytes
	kindString                   // length and bytes; int16, or unsigned varint of length+1 if flexible
	kindNullString               // the same, or null
	kindNullBytes                // length and bytes, or null; int32, or unsigned varint of length+1 if flexible
	kindBytes                    // the same, but never null
	kindStruct                   // fields, with a tag section of their own
	kindNullStruct               // the same after a marker byte, which is -1 for null
	kindArray                    // count and elements; int32, or unsigned varint of count+1 if flexible
	kindNullArray                // the same, or null
	kindTaggedStruct             // a known tagged field: its value is a struct of its own
	kindTaggedString             // a known tagged field: its value is a nullable string
)

// field describes a message field in enough detail for bounds checking.
type field struct {
	kind     kind
	size     int // kindFixed: bytes
	from, to int16
	tag      uint32
	elem     []field
	// flat is set if array elements are primitives, which have no tag section.
	flat bool
	// cost is the memory used by one decoded array element in bytes, in kmsg and the core together.
	cost int
}

// anyVersion is the last version of a field that has not been removed.
const anyVersion = 1<<15 - 1

func fixed(size int) field          { return field{kind: kindFixed, size: size, to: anyVersion} }
func of(k kind) field               { return field{kind: k, to: anyVersion} }
func (f field) v(n int16) field     { f.from = n; return f }
func (f field) until(n int16) field { f.to = n; return f }

// list describes an array of structs. flatList describes an array of primitives.
func list(cost int, elem ...field) field {
	return field{kind: kindArray, to: anyVersion, cost: cost, elem: elem}
}

func flatList(cost int, elem field) field {
	return field{kind: kindArray, to: anyVersion, cost: cost, elem: []field{elem}, flat: true}
}

// structure describes a nested struct.
func structure(elem ...field) field { return field{kind: kindStruct, to: anyVersion, elem: elem} }

// nullStructure describes a nullable nested struct.
func nullStructure(elem ...field) field {
	return field{kind: kindNullStruct, to: anyVersion, elem: elem}
}

func (f field) nullable() field { f.kind = kindNullArray; return f }

func tagged(tag uint32, k kind, elem ...field) field {
	return field{kind: k, to: anyVersion, tag: tag, elem: elem}
}

// Shorthands for the schema tables.
var ( //pure:ok constants; Go has no constant structs
	i8       = fixed(1)
	i16      = fixed(2)
	i32      = fixed(4)
	i64      = fixed(8)
	uuid     = fixed(16)
	str      = of(kindString)
	nullStr  = of(kindNullString)
	rawBytes = of(kindBytes)
	nullRaw  = of(kindNullBytes)
)

// schema is the layout of one message in all supported versions.
type schema struct {
	key    Key
	fields []field
}

// schemas holds the layout of every supported request, following Kafka's message definitions. Tests compare field
// sizes and element costs with kmsg.
var schemas = [...]schema{ //pure:ok constant table; Go has no constant arrays
	{KeyProduce, []field{
		nullStr, // transactional id
		i16, i32,
		list(72, str.until(12), uuid.v(13), list(200, i32, nullRaw)),
	}},
	{KeyFetch, []field{
		i32.until(14), // replica id
		i32, i32, i32, i8, i32.v(7), i32.v(7),
		list(72, str.until(12), uuid.v(13), list(136,
			i32, i32.v(9), i64, i32.v(12), i64.v(5), i32,
			tagged(0, kindTaggedStruct, uuid).v(12), tagged(1, kindTaggedStruct, i64).v(12),
		)),
		list(72, str.until(12), uuid.v(13), flatList(4, i32)).v(7), // forgotten topics
		str.v(11), // rack
		tagged(0, kindTaggedString).v(12),
		tagged(1, kindTaggedStruct, i32, i64).v(12),
	}},
	{KeyListOffsets, []field{
		i32, i8.v(2),
		list(56, str, list(88, i32, i32.v(4), i64)),
		i32.v(10),
	}},
	{KeyMetadata, []field{
		list(80, uuid.v(10), str.until(9), nullStr.v(10)).until(0),
		list(80, uuid.v(10), str.until(9), nullStr.v(10)).nullable().v(1),
		i8.v(4), i8.v(8).until(10), i8.v(8),
	}},
	{KeyOffsetCommit, []field{
		str, i32, str, nullStr.v(7), i64.until(4),
		list(128, str.until(9), uuid.v(10), list(112, i32, i64, i32.v(6), nullStr)),
	}},
	{KeyOffsetFetch, []field{
		str.until(7),
		list(160, str, flatList(48, i32)).nullable().until(7),
		list(176, str, nullStr.v(9), i32.v(9), list(176, str.until(9), uuid.v(10), flatList(48, i32)).nullable()).v(8),
		i8.v(7),
	}},
	{KeyFindCoordinator, []field{str.until(3), i8.v(1), flatList(32, str).v(4)}},
	{KeyJoinGroup, []field{str, i32, i32.v(1), str, nullStr.v(5), str, list(96, str, rawBytes), nullStr.v(8)}},
	{KeyHeartbeat, []field{str, i32, str, nullStr.v(3)}},
	{KeyLeaveGroup, []field{str, str.until(2), list(112, str, nullStr, nullStr.v(5)).v(3)}},
	{KeySyncGroup, []field{str, i32, str, nullStr.v(3), nullStr.v(5), nullStr.v(5), list(96, str, rawBytes)}},
	{KeyDescribeGroups, []field{flatList(144, str), i8.v(3)}},
	{KeyListGroups, []field{flatList(32, str).v(4), flatList(32, str).v(5)}},
	{KeyDeleteGroups, []field{flatList(144, str)}},
	{KeyOffsetDelete, []field{str, list(96, str, list(16, i32))}},
	{KeyAPIVersions, []field{str.v(3), str.v(3), nullStr.v(5), i32.v(5)}},
	{KeyCreateTopics, []field{
		list(176, str, i32, i16,
			list(72, i32, flatList(8, i32)),
			list(80, str, nullStr)),
		i32, i8,
	}},
	{KeyDeleteTopics, []field{
		flatList(144, str).until(5), // cost includes the response, which server/api builds for duplicates
		list(80, nullStr, uuid).v(6),
		i32,
	}},
	{KeyDeleteRecords, []field{
		list(56, str, list(80, i32, i64)),
		i32,
	}},
	{KeyInitProducerID, []field{nullStr, i32, i64.v(3), i16.v(3)}},
	{KeyAddPartitionsToTxn, []field{
		str.until(3), i64.until(3), i16.until(3), list(208, str, flatList(48, i32)).until(3),
		list(208, str, i64, i16, i8, list(160, str, flatList(48, i32))).v(4),
	}},
	{KeyAddOffsetsToTxn, []field{str, i64, i16, str}},
	{KeyEndTxn, []field{str, i64, i16, i8}},
	{KeyWriteTxnMarkers, []field{list(112, i64, i16, i8, list(96, str, flatList(160, i32)), i32, i8.v(2))}},
	{KeyTxnOffsetCommit, []field{
		str, str, i64, i16, i32.v(3), str.v(3), nullStr.v(3),
		list(128, str.until(5), uuid.v(6), list(112, i32, i64, i32.v(2), nullStr)),
	}},
	{KeyDescribeTransactions, []field{flatList(144, str)}},
	{KeyListTransactions, []field{flatList(32, str), flatList(8, i64), i64.v(1), nullStr.v(2)}},
	{KeyOffsetForLeaderEpoch, []field{
		i32.v(3),
		list(56, str, list(88, i32, i32, i32)),
	}},
	{KeyDescribeConfigs, []field{
		list(120, i8, str, flatList(16, str).nullable()),
		i8, i8.v(3),
	}},
	{KeyAlterConfigs, []field{
		list(128, i8, str, list(96, str, nullStr)),
		i8,
	}},
	{KeyCreatePartitions, []field{
		list(128, str, i32, list(64, flatList(8, i32)).nullable()),
		i32, i8,
	}},
	// cost includes the response
	{KeyElectLeaders, []field{i8.v(1), list(48, str, flatList(160, i32)).nullable(), i32}},
	{KeyIncrementalAlterConfigs, []field{
		list(128, i8, str, list(96, str, i8, nullStr)),
		i8,
	}},
	{KeyAlterReassignments, []field{
		i32, i8.v(1),
		list(48, str, list(200, i32, flatList(8, i32).nullable())), // cost includes the response
	}},
	{KeyListReassignments, []field{i32, list(48, str, flatList(160, i32)).nullable()}}, // cost includes the response
	{KeyDescribeQuorum, []field{list(56, str, list(40, i32))}},
	{KeyUpdateFeatures, []field{
		i32, list(88, str, i16, i8.until(0), i8.v(1)),
		i8.v(1),
	}},
	{KeyDescribeCluster, []field{i8, i8.v(1), i8.v(2)}},
	{KeyAlterReplicaLogDirs, []field{list(56, str, list(104, str, flatList(64, i32)))}},
	{KeyDescribeLogDirs, []field{list(56, str, flatList(32, i32)).nullable()}},
	{KeySASLHandshake, []field{str}},
	{KeySASLAuthenticate, []field{rawBytes}},
	{KeyCreateDelegationToken, []field{nullStr.v(3), nullStr.v(3), list(48, str, str), i64}},
	{KeyRenewDelegationToken, []field{rawBytes, i64}},
	{KeyExpireDelegationToken, []field{rawBytes, i64}},
	{KeyDescribeDelegationToken, []field{list(48, str, str).nullable()}},
	{KeyDescribeACLs, []field{i8, nullStr, i8, nullStr, nullStr, i8, i8}},
	{KeyCreateACLs, []field{list(160, i8, str, i8, str, str, i8, i8)}},
	{KeyDeleteACLs, []field{list(192, i8, nullStr, i8, nullStr, nullStr, i8, i8)}},
	{KeyDescribeQuotas, []field{list(112, str, i8, nullStr), i8}},
	{KeyAlterQuotas, []field{list(160, list(128, str, nullStr), list(80, str, i64, i8)), i8}},
	{KeyDescribeCredentials, []field{list(64, str).nullable()}},
	{KeyAlterCredentials, []field{list(96, str, i8), list(144, str, i8, i32, rawBytes, rawBytes)}},
	{KeyDescribeProducers, []field{list(56, str, flatList(32, i32))}},
	{KeyUnregisterBroker, []field{i32}},
	{KeyConsumerGroupHeartbeat, []field{
		str, str, i32, nullStr, nullStr, i32, flatList(32, str).nullable(), nullStr.v(1), nullStr,
		list(56, uuid, flatList(48, i32)).nullable(),
	}},
	{KeyConsumerGroupDescribe, []field{flatList(144, str), i8}},
	{KeyListConfigResources, []field{flatList(1, i8).v(1)}},
	{KeyDescribeTopicPartitions, []field{list(144, str), i32, nullStructure(str, i32)}},
	{KeyShareGroupHeartbeat, []field{str, str, i32, nullStr, flatList(32, str).nullable()}},
	{KeyShareGroupDescribe, []field{flatList(144, str), i8}},
	{KeyShareFetch, []field{
		nullStr, nullStr, i32, i32, i32, i32, i32, i32, i8.v(2), i8.v(2), acknowledgedTopics(),
		list(56, uuid, flatList(112, i32)),
	}},
	{KeyShareAcknowledge, []field{nullStr, nullStr, i32, i8.v(2), acknowledgedTopics()}},
	{KeyDescribeShareGroupOffsets, []field{list(176, str, list(128, str, flatList(56, i32)).nullable())}},
	{KeyAlterShareGroupOffsets, []field{str, list(128, str, list(80, i32, i64))}},
	{KeyDeleteShareGroupOffsets, []field{str, list(96, str)}},
	{KeyStreamsGroupHeartbeat, []field{
		str, str, i32, i32, nullStr, nullStr, i32, streamsTopology(), taskIDs(), taskIDs(), taskIDs(), nullStr,
		nullStructure(str, i16), list(96, str, str).nullable(), taskOffsets(), taskOffsets(), i8,
	}},
	{KeyStreamsGroupDescribe, []field{flatList(144, str), i8, i8.v(1)}},
	{KeyAddRaftVoter, []field{nullStr, i32, i32, uuid, list(56, str, str, i16), i8.v(1)}},
	{KeyRemoveRaftVoter, []field{nullStr, i32, uuid}},
	{KeyVote, []field{
		nullStr, i32,
		list(56, str, list(80, i32, i32, i32, uuid, uuid, i32, i64, i8)),
	}},
	{KeyBeginQuorumEpoch, []field{
		nullStr, i32,
		list(56, str, list(40, i32, uuid, i32, i32)),
		list(56, str, str, i16), // endpoints of the leader
	}},
	{KeyEndQuorumEpoch, []field{
		nullStr,
		list(56, str, list(80, i32, i32, i32, flatList(4, i32).until(-1), list(40, i32, uuid))),
		list(56, str, str, i16), // endpoints of the leader
	}},
	{KeyFetchSnapshot, []field{
		i32, i32,
		list(56, str, list(80, i32, i32, structure(i64, i32), i64, tagged(0, kindTaggedStruct, uuid))),
		tagged(0, kindTaggedString),
	}},
}

func acknowledgedTopics() field {
	return list(56, uuid, list(360, i32, list(160, i64, i64, flatList(56, i8))))
}

func streamsTopology() field {
	names := flatList(128, str)
	topics := list(256, str, i32, i16, list(96, str, str))
	indexes := flatList(2, i16)
	return nullStructure(i32, list(512, str, names, names, topics, names, topics, list(144, indexes, indexes, indexes)))
}

func taskIDs() field { return list(96, str, flatList(64, i32)).nullable() }

func taskOffsets() field { return list(112, str, i32, i64).nullable() }

// schemaOf returns the request layout for key, or nil.
func schemaOf(key Key) []field { return findSchema(schemas[:], key) }

func findSchema(schemas []schema, key Key) []field {
	for i := range schemas {
		if schemas[i].key == key {
			return schemas[i].fields
		}
	}
	return nil
}

// in reports whether version has the field.
func (f *field) in(version int16) bool { return version >= f.from && version <= f.to }

func (f *field) isTagged() bool { return f.kind == kindTaggedStruct || f.kind == kindTaggedString }

// minSize returns the minimum encoded size of the field, in bytes.
func (f *field) minSize(flexible bool) int {
	switch f.kind {
	case kindFixed:
		return f.size
	case kindString, kindNullString:
		if flexible {
			return 1
		}
		return 2
	case kindNullBytes, kindBytes, kindArray, kindNullArray:
		if flexible {
			return 1
		}
		return 4
	case kindStruct, kindNullStruct:
		return 1 // a loose bound, but no high-volume request has nested structs
	case kindTaggedStruct, kindTaggedString:
		return 0
	}
	return 0
}

// minElemSize returns the minimum encoded size of an array element, in bytes.
func (f *field) minElemSize(version int16, flexible bool) int {
	n := 0
	for i := range f.elem {
		if e := &f.elem[i]; e.in(version) {
			n += e.minSize(flexible)
		}
	}
	if flexible && !f.flat {
		n++
	}
	return n
}
