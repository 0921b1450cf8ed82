package api

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Custom tagged fields, for data that Kafka's schemas lack. Their numbers are far above Kafka's, and other
// implementations ignore them (docs/internals/protocol/brokers.md).
const (
	tagCluster   = kafka.TagCluster
	tagSender    = kafka.TagSender
	tagDirectory = 10_002 // uuid: the requester's directory ID
	tagReceiver  = kafka.TagReceiver
	// 10_008 to 10_010 belong to replica fetches, and 10_081 to 10_083 to backups. They are defined in net/kafka.
	// 10_086 to 10_088 are in healing.go.
	tagByShard       = 10_042 // empty: DescribeLogDirs describes each shard as a directory
	tagUnclean       = 10_015 // int64: the node to elect in an unclean election
	tagRecovering    = 10_016 // empty, per partition: recovering from an unclean election
	tagTier          = 10_018 // per topic of CreateTopics, per partition of ListOffsets: see tier.go
	tagConditions    = 10_050 // DescribeCluster: see conditions.go
	tagPrincipal     = 10_090 // DescribeCluster: empty in the request, and the client's principal in the response
	tagDiagnostics   = 10_088 // DescribeCluster: see diagnostics.go
	tagLeaderAddress = kafka.TagLeaderAddress

	tagFetching    = 10_060 // empty: the follower is waiting for the response to a metadata fetch
	tagBrokenLinks = 10_062 // pairs of int32 without a count: a broker, and one that it cannot reach
)

// tagged returns the field with the given number if it has exactly n bytes.
func tagged(tags *kmsg.Tags, number uint32, n int) (field []byte, ok bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == number && len(value) == n {
			field, ok = value, true
		}
	})
	return field, ok
}

// setString sets a field unless s is empty.
func setString(tags *kmsg.Tags, number uint32, s string) {
	if s != "" {
		tags.Set(number, []byte(s))
	}
}

func taggedString(tags *kmsg.Tags, number uint32) (s string) {
	tags.Each(func(key uint32, value []byte) {
		if key == number {
			s = string(value)
		}
	})
	return s
}

func setUUID(tags *kmsg.Tags, number uint32, id event.UUID) { tags.Set(number, id[:]) }

func taggedUUID(tags *kmsg.Tags, number uint32) (id event.UUID, ok bool) {
	field, ok := tagged(tags, number, len(id))
	copy(id[:], field)
	return id, ok
}

func setVoter(tags *kmsg.Tags, number uint32, v event.VoterID) {
	field := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(v.Directory)), uint32(v.Node))
	tags.Set(number, append(field, v.Directory[:]...))
}

func taggedVoter(tags *kmsg.Tags, number uint32) (v event.VoterID, ok bool) {
	field, ok := tagged(tags, number, 4+len(v.Directory))
	if ok {
		v.Node = event.NodeID(binary.BigEndian.Uint32(field))
		copy(v.Directory[:], field[4:])
	}
	return v, ok
}

func setInt64(tags *kmsg.Tags, number uint32, n int64) {
	tags.Set(number, binary.BigEndian.AppendUint64(nil, uint64(n)))
}

func taggedInt64(tags *kmsg.Tags, number uint32) (n int64, ok bool) {
	field, ok := tagged(tags, number, 8)
	if ok {
		n = int64(binary.BigEndian.Uint64(field))
	}
	return n, ok
}

// setNodes sets a field to a list of node IDs unless it is empty.
func setNodes(tags *kmsg.Tags, number uint32, nodes []event.NodeID) {
	var field []byte
	for _, n := range nodes {
		field = binary.BigEndian.AppendUint32(field, uint32(n))
	}
	setString(tags, number, string(field))
}

func taggedNodes(tags *kmsg.Tags, number uint32) (nodes []event.NodeID) {
	for field := []byte(taggedString(tags, number)); len(field) >= 4; field = field[4:] {
		nodes = append(nodes, event.NodeID(binary.BigEndian.Uint32(field)))
	}
	return nodes
}

// formatClusterID returns id in Kafka's format, 22 characters of URL-safe base64, or "" if it is zero.
func formatClusterID(id event.UUID) string {
	if id.IsZero() {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// parseClusterID reverses formatClusterID.
func parseClusterID(text string) (id event.UUID, ok bool) {
	if text == "" {
		return id, true
	}
	p, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(p) != len(id) {
		return id, false
	}
	copy(id[:], p)
	return id, true
}
