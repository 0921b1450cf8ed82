package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// BeginQuorumEpoch (key 53), version 1, between brokers. Custom tagged fields carry the leader's directory ID and
// address.
var beginQuorumEpoch = handler{
	key:    kafka.KeyBeginQuorumEpoch,
	decode: decodeBeginQuorumEpoch,
	encode: encodeBeginQuorumEpoch,
	senders: []sender{{
		accepts: isQuorum[event.BeginQuorumEpoch],
		request: beginQuorumEpochRequest,
		parse:   parseBeginQuorumEpochResponse,
	}},
}

func beginQuorumEpochRequest(sent event.Body) kmsg.Request {
	p := sent.(*event.Packet)
	part := kmsg.NewBeginQuorumEpochRequestTopicPartition()
	part.VoterDirectoryID, part.LeaderID = p.To.Directory, int32(p.From.Node)
	part.LeaderEpoch = p.Message.(event.BeginQuorumEpoch).LeaderEpoch
	topic := kmsg.NewBeginQuorumEpochRequestTopic()
	topic.Topic, topic.Partitions = quorumTopic, append(topic.Partitions, part)
	req := kmsg.NewPtrBeginQuorumEpochRequest()
	req.ClusterID, req.VoterID, req.Topics = text(formatClusterID(p.Cluster)), int32(p.To.Node),
		append(req.Topics, topic)
	setUUID(&req.UnknownTags, kafka.TagDirectory, p.From.Directory)
	setString(&req.UnknownTags, kafka.TagLeaderAddress, p.LeaderAddress)
	return req
}

func decodeBeginQuorumEpoch(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.BeginQuorumEpochRequest)
	cluster, ok := parseClusterID(value(req.ClusterID))
	directory, known := taggedUUID(&req.UnknownTags, kafka.TagDirectory)
	if !ok || !known || len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		return nil, nil
	}
	part := &req.Topics[0].Partitions[0]
	if req.Topics[0].Topic != quorumTopic || part.Partition != 0 {
		return nil, nil
	}
	return &event.Packet{
		Cluster: cluster, RequestID: p.RequestID,
		LeaderAddress: taggedString(&req.UnknownTags, kafka.TagLeaderAddress),
		From:          event.VoterID{Node: event.NodeID(part.LeaderID), Directory: directory},
		To:            event.VoterID{Node: event.NodeID(req.VoterID), Directory: part.VoterDirectoryID},
		Message:       event.BeginQuorumEpoch{LeaderEpoch: part.LeaderEpoch},
	}, nil
}

func encodeBeginQuorumEpoch(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	packet, m := asQuorumMessage[event.QuorumEpochReply](p, reply)
	part := kmsg.NewBeginQuorumEpochResponseTopicPartition()
	part.ErrorCode, part.LeaderID, part.LeaderEpoch = int16(m.ErrorCode), int32(m.Node), m.Epoch
	topic := kmsg.NewBeginQuorumEpochResponseTopic()
	topic.Topic, topic.Partitions = quorumTopic, append(topic.Partitions, part)
	resp := response(p, kmsg.NewPtrBeginQuorumEpochResponse)
	resp.Topics = append(resp.Topics, topic)
	setSenderTags(&resp.UnknownTags, packet)
	if m.Fetching {
		resp.UnknownTags.Set(kafka.TagFetching, nil)
	}
	return p.reply(resp, 1)
}

func parseBeginQuorumEpochResponse(sent event.Body, result kmsg.Response) event.Body {
	resp := result.(*kmsg.BeginQuorumEpochResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil
	}
	part := &resp.Topics[0].Partitions[0]
	_, fetching := tagged(&resp.UnknownTags, kafka.TagFetching, 0)
	return quorumReply(&resp.UnknownTags, event.QuorumEpochReply{
		Fetching:     fetching,
		ErrorCode:    event.Code(part.ErrorCode),
		RequestEpoch: sent.(*event.Packet).Message.(event.BeginQuorumEpoch).LeaderEpoch,
		Leader:       event.Leader{Node: event.NodeID(part.LeaderID), Epoch: part.LeaderEpoch},
	})
}
