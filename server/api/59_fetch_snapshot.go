package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// FetchSnapshot (key 59), version 1, between brokers (KIP-630). A custom tagged field identifies the receiver.
var fetchSnapshot = handler{
	key:    kafka.KeyFetchSnapshot,
	decode: decodeFetchSnapshot,
	encode: encodeFetchSnapshot,
	senders: []sender{{
		accepts: isQuorum[event.FetchSnapshot],
		request: fetchSnapshotRequest,
		parse:   parseFetchSnapshotResponse,
	}},
}

func fetchSnapshotRequest(sent event.Body) kmsg.Request {
	p := sent.(*event.Packet)
	m := p.Message.(event.FetchSnapshot)
	part := kmsg.NewFetchSnapshotRequestTopicPartition()
	part.CurrentLeaderEpoch, part.Position, part.ReplicaDirectoryID = m.CurrentLeaderEpoch, m.Position, p.From.Directory
	part.SnapshotID.EndOffset, part.SnapshotID.Epoch = m.Snapshot.End, m.Snapshot.Epoch
	topic := kmsg.NewFetchSnapshotRequestTopic()
	topic.Topic, topic.Partitions = quorumTopic, append(topic.Partitions, part)
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.ClusterID, req.ReplicaID, req.MaxBytes = text(formatClusterID(p.Cluster)), int32(p.From.Node), m.MaxBytes
	req.Topics = append(req.Topics, topic)
	setVoter(&req.UnknownTags, kafka.TagReceiver, p.To)
	return req
}

func decodeFetchSnapshot(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.FetchSnapshotRequest)
	cluster, ok := parseClusterID(value(req.ClusterID))
	receiver, named := taggedVoter(&req.UnknownTags, kafka.TagReceiver)
	if !ok || !named || len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		return nil, nil
	}
	part := &req.Topics[0].Partitions[0]
	if req.Topics[0].Topic != quorumTopic || part.Partition != 0 {
		return nil, nil
	}
	return &event.Packet{
		Cluster: cluster, RequestID: p.RequestID, To: receiver,
		From: event.VoterID{Node: event.NodeID(req.ReplicaID), Directory: part.ReplicaDirectoryID},
		Message: event.FetchSnapshot{
			CurrentLeaderEpoch: part.CurrentLeaderEpoch, Position: part.Position, MaxBytes: req.MaxBytes,
			Snapshot: event.SnapshotID{End: part.SnapshotID.EndOffset, Epoch: part.SnapshotID.Epoch},
		},
	}, nil
}

func encodeFetchSnapshot(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	packet, m := asQuorumMessage[event.FetchSnapshotReply](p, reply)
	part := kmsg.NewFetchSnapshotResponseTopicPartition()
	part.ErrorCode, part.Size, part.Position, part.Bytes = int16(m.ErrorCode), m.Size, m.Position, m.Bytes
	part.SnapshotID.EndOffset, part.SnapshotID.Epoch = m.Snapshot.End, m.Snapshot.Epoch
	part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = int32(m.Node), m.Epoch
	topic := kmsg.NewFetchSnapshotResponseTopic()
	topic.Topic, topic.Partitions = quorumTopic, append(topic.Partitions, part)
	resp := response(p, kmsg.NewPtrFetchSnapshotResponse)
	resp.Topics = append(resp.Topics, topic)
	setSenderTags(&resp.UnknownTags, packet)
	return p.reply(resp, 1+len(m.Bytes)/replyItem)
}

func parseFetchSnapshotResponse(sent event.Body, result kmsg.Response) event.Body {
	resp := result.(*kmsg.FetchSnapshotResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil
	}
	part := &resp.Topics[0].Partitions[0]
	return quorumReply(&resp.UnknownTags, event.FetchSnapshotReply{
		ErrorCode:    event.Code(part.ErrorCode),
		RequestEpoch: sent.(*event.Packet).Message.(event.FetchSnapshot).CurrentLeaderEpoch,
		Snapshot:     event.SnapshotID{End: part.SnapshotID.EndOffset, Epoch: part.SnapshotID.Epoch},
		Size:         part.Size, Position: part.Position, Bytes: part.Bytes,
		Leader: event.Leader{Node: event.NodeID(part.CurrentLeader.LeaderID), Epoch: part.CurrentLeader.LeaderEpoch},
	})
}
