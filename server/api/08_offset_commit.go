package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// OffsetCommit (key 8), versions 2 to 10.
//
//	v2   retention time
//	v3   throttle time
//	v5   no retention time (KIP-211)
//	v6   leader epoch
//	v7   instance id (KIP-345)
//	v8   flexible
//	v9   member epochs (KIP-848)
//	v10  topics by id
var offsetCommit = handler{
	key:    kafka.KeyOffsetCommit,
	decode: decodeOffsetCommit,
	encode: encodeOffsetCommit,
}

func decodeOffsetCommit(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.OffsetCommitRequest)
	body := &event.OffsetCommit{
		GroupID: event.GroupID(req.Group), Member: groupMember(req.MemberID, req.InstanceID),
		Generation: req.Generation, KnowsEpochs: req.Version >= 9, RetentionMs: req.RetentionTimeMillis,
		Topics: make([]event.TopicOffsets, len(req.Topics)),
	}
	for i, t := range req.Topics {
		offsets := make([]event.PartitionOffset, len(t.Partitions))
		for j, o := range t.Partitions {
			offsets[j] = event.PartitionOffset{
				Partition: o.Partition, LeaderEpoch: o.LeaderEpoch, Offset: o.Offset, Metadata: value(o.Metadata),
			}
		}
		body.Topics[i] = event.TopicOffsets{MetadataTopic: nameOrID(&t.Topic, t.TopicID), Partitions: offsets}
	}
	return body, nil
}

func encodeOffsetCommit(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, items := p.request.(*kmsg.OffsetCommitRequest), 0
	for _, t := range req.Topics {
		items += len(t.Partitions)
	}
	codes := itemCodes(p, as[*event.GroupReply](p, reply), items)
	resp := response(p, kmsg.NewPtrOffsetCommitResponse)
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		results := make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		for j := range results {
			results[j].Partition, results[j].ErrorCode = t.Partitions[j].Partition, int16(codes[j])
		}
		codes = codes[len(results):]
		resp.Topics[i] = kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: results}
	}
	return p.reply(resp, items/8)
}
