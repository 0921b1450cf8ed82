package event

// Compression is a topic's compression.type with its level. The zero value keeps the producer's codec.
type Compression struct {
	Forced bool
	Codec  int8 // record.CodecNone, record.CodecGzip, ...
	Level  int32
}

// Converts reports whether a batch with the given codec must be converted.
func (c Compression) Converts(codec int8) bool { return c.Forced && c.Codec != codec }

// ThrottleRates is one shard's share of the broker's replication throttles (KIP-73), in bytes per second. 0 means no
// limit.
type ThrottleRates struct{ Leader, Follower int64 }

// CodeTopicDeletionDisabled is the error for DeleteTopics if delete.topic.enable is false.
const CodeTopicDeletionDisabled Code = 73
