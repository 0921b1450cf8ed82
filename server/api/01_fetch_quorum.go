package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// Fetch (key 1), version 18, between brokers, for the metadata log.
//
//	v12  epoch of the last record, diverging epoch, snapshot to fetch first (KIP-595, KIP-630)
//	v17  directory of the replica (KIP-853)
//	v18  the high watermark that the replica knows (KIP-1166)
//
// The leader chooses the maximum wait and the response size.
func quorumFetch() handler {
	return handler{
		key:     kafka.KeyFetch,
		request: func() kmsg.Request { return kmsg.NewPtrFetchRequest() },
		decode:  decodeQuorumFetch,
		encode:  encodeQuorumFetch,
		senders: []sender{{
			accepts:  isQuorum[event.QuorumFetch],
			request:  quorumFetchRequest,
			response: func() kmsg.Response { return kmsg.NewPtrFetchResponse() },
			parse:    parseQuorumFetchResponse,
		}},
	}
}

func quorumFetchRequest(sent event.Body) kmsg.Request {
	p := sent.(*event.Packet)
	m := p.Message.(event.QuorumFetch)
	part := kmsg.NewFetchRequestTopicPartition()
	part.CurrentLeaderEpoch, part.FetchOffset, part.LastFetchedEpoch = m.CurrentLeaderEpoch, m.FetchOffset,
		m.LastFetchedEpoch
	part.ReplicaDirectoryID, part.HighWatermark = p.From.Directory, m.HighWatermark
	topic := kmsg.NewFetchRequestTopic()
	topic.TopicID, topic.Partitions = quorumTopicID(), append(topic.Partitions, part)
	req := kmsg.NewPtrFetchRequest()
	req.ClusterID, req.ReplicaState.ID, req.Topics = text(formatClusterID(p.Cluster)), int32(p.From.Node),
		append(req.Topics, topic)
	setVoter(&req.UnknownTags, tagReceiver, p.To)
	return req
}

func decodeQuorumFetch(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.FetchRequest)
	cluster, ok := parseClusterID(value(req.ClusterID))
	receiver, named := taggedVoter(&req.UnknownTags, tagReceiver)
	topic, one := only(req.Topics)
	if !ok || !named || !one || topic.TopicID != quorumTopicID() {
		return nil, nil
	}
	part, one := only(topic.Partitions)
	if !one || part.Partition != 0 {
		return nil, nil
	}
	return &event.Packet{
		Cluster: cluster, RequestID: p.RequestID, To: receiver,
		From: event.VoterID{Node: event.NodeID(req.ReplicaState.ID), Directory: part.ReplicaDirectoryID},
		Message: event.QuorumFetch{
			CurrentLeaderEpoch: part.CurrentLeaderEpoch, FetchOffset: part.FetchOffset,
			LastFetchedEpoch: part.LastFetchedEpoch,
			HighWatermark:    part.HighWatermark,
		},
	}, nil
}

func encodeQuorumFetch(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	packet, m := asQuorumMessage[event.QuorumFetchReply](p, reply)
	part := kmsg.NewFetchResponseTopicPartition()
	part.ErrorCode, part.HighWatermark, part.RecordBatches = int16(m.ErrorCode), m.HighWatermark, []byte{}
	part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = int32(m.Node), m.Epoch
	if m.Diverging {
		part.DivergingEpoch.Epoch, part.DivergingEpoch.EndOffset = m.DivergingEpoch, m.DivergingEnd
	}
	if m.Snapshot != (event.SnapshotID{}) {
		part.SnapshotID.EndOffset, part.SnapshotID.Epoch = m.Snapshot.End, m.Snapshot.Epoch
	}
	topic := kmsg.NewFetchResponseTopic()
	topic.TopicID, topic.Partitions = quorumTopicID(), append(topic.Partitions, part)
	resp := response(p, kmsg.NewPtrFetchResponse)
	resp.Topics = append(resp.Topics, topic)
	setSenderTags(&resp.UnknownTags, packet)
	return kafka.EncodeQuorumFetch(p.header, resp, m.Records), false
}

func parseQuorumFetchResponse(sent event.Body, result kmsg.Response) event.Body {
	resp, m := result.(*kmsg.FetchResponse), sent.(*event.Packet).Message.(event.QuorumFetch)
	topic, one := only(resp.Topics)
	if !one {
		return nil
	}
	part, one := only(topic.Partitions)
	if !one || !validBatches(part.RecordBatches) {
		return nil
	}
	reply := event.QuorumFetchReply{
		ErrorCode: event.Code(part.ErrorCode), RequestEpoch: m.CurrentLeaderEpoch, FetchOffset: m.FetchOffset,
		LastFetchedEpoch: m.LastFetchedEpoch,
		HighWatermark:    part.HighWatermark,
		Leader: event.Leader{
			Node: event.NodeID(part.CurrentLeader.LeaderID), Epoch: part.CurrentLeader.LeaderEpoch,
		},
	}
	if d := &part.DivergingEpoch; d.EndOffset >= 0 {
		reply.Diverging, reply.DivergingEpoch, reply.DivergingEnd = true, d.Epoch, d.EndOffset
	}
	if s := &part.SnapshotID; s.EndOffset >= 0 {
		reply.Snapshot = event.SnapshotID{End: s.EndOffset, Epoch: s.Epoch}
	}
	if len(part.RecordBatches) > 0 {
		reply.Records = [][]byte{part.RecordBatches}
	}
	return quorumReply(&resp.UnknownTags, reply)
}

// validBatches reports whether p consists of complete batches with valid checksums.
func validBatches(p []byte) bool {
	for len(p) > 0 {
		batch, rest, err := record.Parse(p)
		if err != nil || record.Verify(batch) != nil {
			return false
		}
		p = rest
	}
	return true
}
