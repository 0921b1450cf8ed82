package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// quorumTopic is the topic of the metadata log. Quorum messages address its partition 0.
const quorumTopic = "__cluster_metadata"

// quorumReply wraps m in a Packet with the sender and cluster from tags, or returns nil if they are missing.
// PeerRequest.Response fills in the receiver and request ID.
func quorumReply(tags *kmsg.Tags, m event.QuorumMessage) event.Body {
	cluster, known := taggedUUID(tags, kafka.TagCluster)
	sender, named := taggedVoter(tags, kafka.TagSender)
	if !known || !named {
		return nil
	}
	return &event.Packet{
		Cluster: cluster, From: sender, Message: m, LeaderAddress: taggedString(tags, kafka.TagLeaderAddress),
	}
}

// setSenderTags adds the sender, the cluster ID and the leader's address to a response.
func setSenderTags(tags *kmsg.Tags, result *event.Packet) {
	setUUID(tags, kafka.TagCluster, result.Cluster)
	setVoter(tags, kafka.TagSender, result.From)
	setString(tags, kafka.TagLeaderAddress, result.LeaderAddress)
}

// asQuorumMessage asserts that the core's response is a Packet with a message of type M.
func asQuorumMessage[M event.QuorumMessage](p *Pending, reply event.Body) (*event.Packet, M) {
	packet := as[*event.Packet](p, reply)
	m, ok := packet.Message.(M)
	if !ok {
		wrongKind(p, packet.Message)
	}
	return packet, m
}
