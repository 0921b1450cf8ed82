package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// EndQuorumEpoch (key 54), version 1, between brokers. Custom tagged fields carry the leader's directory ID and the
// receiver. Preferred successors are identified by node ID only.
var endQuorumEpoch = handler{
	key:    kafka.KeyEndQuorumEpoch,
	decode: decodeEndQuorumEpoch,
	encode: encodeEndQuorumEpoch,
	senders: []sender{{
		accepts: isQuorum[event.EndQuorumEpoch],
		request: endQuorumEpochRequest,
		parse:   parseEndQuorumEpochResponse,
	}},
}

func endQuorumEpochRequest(sent event.Body) kmsg.Request {
	p := sent.(*event.Packet)
	m := p.Message.(event.EndQuorumEpoch)
	part := kmsg.NewEndQuorumEpochRequestTopicPartition()
	part.LeaderID, part.LeaderEpoch = int32(p.From.Node), m.LeaderEpoch
	for _, node := range m.PreferredSuccessors {
		c := kmsg.NewEndQuorumEpochRequestTopicPartitionPreferredCandidate()
		c.CandidateID = int32(node)
		part.PreferredCandidates = append(part.PreferredCandidates, c)
	}
	topic := kmsg.NewEndQuorumEpochRequestTopic()
	topic.Topic, topic.Partitions = quorumTopic, append(topic.Partitions, part)
	req := kmsg.NewPtrEndQuorumEpochRequest()
	req.ClusterID, req.Topics = text(formatClusterID(p.Cluster)), append(req.Topics, topic)
	setUUID(&req.UnknownTags, kafka.TagDirectory, p.From.Directory)
	setVoter(&req.UnknownTags, kafka.TagReceiver, p.To)
	return req
}

func decodeEndQuorumEpoch(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.EndQuorumEpochRequest)
	cluster, ok := parseClusterID(value(req.ClusterID))
	directory, known := taggedUUID(&req.UnknownTags, kafka.TagDirectory)
	receiver, named := taggedVoter(&req.UnknownTags, kafka.TagReceiver)
	if !ok || !known || !named || len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		return nil, nil
	}
	part := &req.Topics[0].Partitions[0]
	if req.Topics[0].Topic != quorumTopic || part.Partition != 0 {
		return nil, nil
	}
	m := event.EndQuorumEpoch{LeaderEpoch: part.LeaderEpoch}
	for i := range part.PreferredCandidates {
		m.PreferredSuccessors = append(m.PreferredSuccessors, event.NodeID(part.PreferredCandidates[i].CandidateID))
	}
	return &event.Packet{
		Cluster: cluster, RequestID: p.RequestID,
		From: event.VoterID{Node: event.NodeID(part.LeaderID), Directory: directory}, To: receiver, Message: m,
	}, nil
}

func encodeEndQuorumEpoch(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	packet, m := asQuorumMessage[event.QuorumEpochReply](p, reply)
	part := kmsg.NewEndQuorumEpochResponseTopicPartition()
	part.ErrorCode, part.LeaderID, part.LeaderEpoch = int16(m.ErrorCode), int32(m.Node), m.Epoch
	topic := kmsg.NewEndQuorumEpochResponseTopic()
	topic.Topic, topic.Partitions = quorumTopic, append(topic.Partitions, part)
	resp := response(p, kmsg.NewPtrEndQuorumEpochResponse)
	resp.Topics = append(resp.Topics, topic)
	setSenderTags(&resp.UnknownTags, packet)
	return p.reply(resp, 1)
}

func parseEndQuorumEpochResponse(sent event.Body, result kmsg.Response) event.Body {
	resp := result.(*kmsg.EndQuorumEpochResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil
	}
	part := &resp.Topics[0].Partitions[0]
	return quorumReply(&resp.UnknownTags, event.QuorumEpochReply{
		ErrorCode:    event.Code(part.ErrorCode),
		RequestEpoch: sent.(*event.Packet).Message.(event.EndQuorumEpoch).LeaderEpoch,
		Leader:       event.Leader{Node: event.NodeID(part.LeaderID), Epoch: part.LeaderEpoch},
	})
}
