package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Vote (key 52), version 2, between brokers.
//
//	v1   directories of candidate and voter (KIP-853)
//	v2   pre-vote (KIP-996)
var vote = handler{
	key:    kafka.KeyVote,
	decode: decodeVote,
	encode: encodeVote,
	senders: []sender{{
		accepts: isQuorum[event.Vote],
		request: voteRequest,
		parse:   parseVoteResponse,
	}},
}

func voteRequest(sent event.Body) kmsg.Request {
	p := sent.(*event.Packet)
	m := p.Message.(event.Vote)
	part := kmsg.NewVoteRequestTopicPartition()
	part.CandidateID, part.CandidateDirectoryID = int32(p.From.Node), p.From.Directory
	part.VoterDirectoryID = p.To.Directory
	part.CandidateEpoch, part.PreVote = m.ReplicaEpoch, m.PreVote
	part.LastOffsetEpoch, part.LastOffset = m.LastOffsetEpoch, m.LastOffset
	topic := kmsg.NewVoteRequestTopic()
	topic.Topic, topic.Partitions = quorumTopic, append(topic.Partitions, part)
	req := kmsg.NewPtrVoteRequest()
	req.ClusterID, req.VoterID, req.Topics = text(formatClusterID(p.Cluster)), int32(p.To.Node),
		append(req.Topics, topic)
	return req
}

func decodeVote(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.VoteRequest)
	cluster, ok := parseClusterID(value(req.ClusterID))
	if !ok || len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		return nil, nil
	}
	part := &req.Topics[0].Partitions[0]
	if req.Topics[0].Topic != quorumTopic || part.Partition != 0 {
		return nil, nil
	}
	return &event.Packet{
		Cluster: cluster, RequestID: p.RequestID,
		From: event.VoterID{Node: event.NodeID(part.CandidateID), Directory: part.CandidateDirectoryID},
		To:   event.VoterID{Node: event.NodeID(req.VoterID), Directory: part.VoterDirectoryID},
		Message: event.Vote{
			ReplicaEpoch: part.CandidateEpoch, LastOffsetEpoch: part.LastOffsetEpoch, LastOffset: part.LastOffset,
			PreVote: part.PreVote,
		},
	}, nil
}

func encodeVote(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	packet, m := asQuorumMessage[event.VoteReply](p, reply)
	part := kmsg.NewVoteResponseTopicPartition()
	part.ErrorCode, part.VoteGranted = int16(m.ErrorCode), m.VoteGranted
	part.LeaderID, part.LeaderEpoch = int32(m.Node), m.Epoch
	topic := kmsg.NewVoteResponseTopic()
	topic.Topic, topic.Partitions = quorumTopic, append(topic.Partitions, part)
	resp := response(p, kmsg.NewPtrVoteResponse)
	resp.Topics = append(resp.Topics, topic)
	setSenderTags(&resp.UnknownTags, packet)
	if m.Unconfirmed {
		resp.UnknownTags.Set(kafka.TagUnconfirmed, nil)
	}
	return p.reply(resp, 1)
}

func parseVoteResponse(sent event.Body, result kmsg.Response) event.Body {
	resp, m := result.(*kmsg.VoteResponse), sent.(*event.Packet).Message.(event.Vote)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil
	}
	part := &resp.Topics[0].Partitions[0]
	_, unconfirmed := tagged(&resp.UnknownTags, kafka.TagUnconfirmed, 0)
	return quorumReply(&resp.UnknownTags, event.VoteReply{
		ErrorCode: event.Code(part.ErrorCode), ReplicaEpoch: m.ReplicaEpoch, PreVote: m.PreVote,
		VoteGranted: part.VoteGranted, Unconfirmed: unconfirmed,
		Leader: event.Leader{Node: event.NodeID(part.LeaderID), Epoch: part.LeaderEpoch},
	})
}
