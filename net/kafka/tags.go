package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// This file declares all of Highwater's own tagged fields (docs/internals/protocol/brokers.md). Their numbers are far
// above Kafka's, and other implementations ignore them. Each number has one meaning, and a new one must be higher than
// all of these, because older builds have used the gaps.

// Tagged fields in the messages of the metadata quorum.
const (
	TagCluster       = 10_000 // uuid: the responder's cluster ID
	TagSender        = 10_001 // node and directory ID of the responder
	TagDirectory     = 10_002 // uuid: the requester's directory ID
	TagReceiver      = 10_003 // node and directory ID of the intended receiver
	TagLeaderAddress = 10_017 // string: inter-broker address of the quorum leader
	TagFetching      = 10_060 // empty: the follower is waiting for the response to a metadata fetch
	TagUnconfirmed   = 10_116 // empty: the voter has not caught up with a leader since it started
)

// Tagged fields in replica fetches.
const (
	tagFetcher       = 10_008 // one byte each: follower shard, leader shard, and flags if any are set
	tagFlushed       = 10_009 // per partition, int64: flushed end offset; omitted if equal to the log end
	tagBrokerEpoch   = 10_010 // int64: broker epoch of the responder
	tagFetchPosition = 10_012 // per partition, int64 and int32: the request's fetch offset and last epoch
	tagProducers     = 10_014 // per partition, optional: producer state below the log start offset
	tagRanges        = 10_013 // optional, per range: topic, partition, start, end, running checksum
	tagCompaction    = 10_035 // per partition, optional, three int64: the purged, clean and rewritten offsets
	tagProducersPage = 10_040 // per partition, optional, int64: cursor of the requested page of producer state
	tagStartEpoch    = 10_064 // per partition, optional, int32: leader epoch of the record at the log start offset
	tagStream        = 10_110 // per partition, optional, int32: the stream
	tagBehind        = 10_111 // per partition, optional and empty: the follower must use its catch-up session
	tagPipeline      = 10_112 // optional, one byte and two int32: depth, and round trip and transit in microseconds
	tagWaited        = 10_113 // optional, int32: microseconds for which the leader held the request
	tagSpace         = 10_115 // per partition, optional, one byte: which records the follower's full disk can take
	tagPreviousEpoch = 10_117 // per partition, optional, int64 and int32: end and number of the epoch before the last
	tagRestarted     = 10_118 // per partition, optional and empty: the follower's log dates from before its start
	tagComplete      = 10_119 // per partition, optional and empty: such a follower has all committed records
)

// Tagged fields with which a client copies a cluster. Other implementations ignore them.
const (
	// TagCompaction is empty in a Fetch request. Each partition of the response then has it too, if its log has been
	// compacted, with two int64s: the clean offset and the purged offset.
	TagCompaction = 10_081
	// TagRestore is empty, and marks a Produce request as event.Produce.Restore.
	TagRestore = 10_082
	// TagKeys is empty in a DescribeUserScramCredentials request. Each credential of the response then has it too,
	// with the stored key, the server key and the salt. In an upsertion of AlterUserScramCredentials it has the two
	// keys, in place of the salted password.
	TagKeys = 10_083
	// TagDeferred is empty, and marks a partition of a Fetch response as event.FetchPartitionReply.Deferred. It is sent
	// only if the request has TagCompaction.
	TagDeferred = 10_114
)

// Tagged fields that extend Kafka's administrative APIs.
const (
	TagUnclean       = 10_015 // int64: the node to elect in an unclean election
	TagRecovering    = 10_016 // empty, per partition: recovering from an unclean election
	TagRestoredTopic = 10_018 // per topic of CreateTopics: an event.RestoredTopic
	TagByShard       = 10_042 // empty: DescribeLogDirs describes each shard as a directory
	// tagOperation holds an event.Operation in a DescribeCluster request, and its result in the response.
	// Every client library can send that request, and a broker that ignores the field changes nothing.
	tagOperation = 10_100
	// TagDetails holds what Kafka's schema lacks for a part of a response, as an event.WireMessage, which names its
	// type. It is empty in a request, where it asks for details that are optional.
	TagDetails = 10_101
)

// Tag returns a tagged field that kmsg does not know, and whether it is present.
func Tag(tags *kmsg.Tags, number uint32) (field []byte, found bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == number {
			field, found = value, true
		}
	})
	return field, found
}
