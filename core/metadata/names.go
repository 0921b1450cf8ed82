package metadata

import (
	"encoding/base64"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// MaxTopicName is the largest length of a topic name, in bytes.
const MaxTopicName = 249

// LogName is the topic name of the metadata log, as in Kafka.
const LogName = "__cluster_metadata"

// LogTP is the partition that holds the metadata log, under the topic id that Kafka gives it.
func LogTP() event.TP { return event.TP{Topic: event.UUID{15: 1}} }

// ReservedID reports whether id must never be given to a topic: the zero id, and the metadata log's.
func ReservedID(id event.UUID) bool { return id.IsZero() || id == LogTP().Topic }

// BadTopicName returns why name is invalid under Kafka's rules, or "" if it is valid.
func BadTopicName(name string) string {
	switch {
	case name == "":
		return "a topic name must not be empty"
	case name == "." || name == "..":
		return `a topic name must not be "." or ".."`
	case len(name) > MaxTopicName:
		return "a topic name must have at most 249 characters"
	}
	for i := range len(name) {
		if !topicByte(name[i]) {
			return "a topic name may only contain ASCII letters, digits, '.', '_' and '-'"
		}
	}
	return ""
}

func topicByte(c byte) bool {
	switch {
	case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		return true
	}
	return c == '.' || c == '_' || c == '-'
}

// InternalTopic reports whether name is an internal topic.
func InternalTopic(name string) bool {
	return IsCoordinatorTopic(name) || name == LogName || name == SchemasTopic
}

// normalizeName replaces '.' with '_', as metric names do.
func normalizeName(name string) string { return strings.ReplaceAll(name, ".", "_") }

// IDString renders an id as Kafka's tools do: 22 characters of URL-safe base64 without padding.
func IDString(id event.UUID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// HashShard returns the default shard of tp among the given number; Image.ShardOf returns the actual one. All brokers
// must compute the same result. Partitions are assigned round-robin, starting at the FNV-1a hash of the topic ID, which
// balances both large topics and many small ones.
func HashShard(tp event.TP, shards int) uint8 {
	h := uint64(14695981039346656037)
	for _, c := range tp.Topic {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return uint8(((h^h>>32)%uint64(shards) + uint64(uint32(tp.Partition))) % uint64(shards))
}
