package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// OffsetForLeaderEpoch (key 23), versions 2 to 4.
//
//	v2   current leader epoch (KIP-320)
//	v3   replica id (KIP-392)
//	v4   flexible
//
// Consumers use it after a leader change to detect truncation. Every client is treated as a consumer; followers detect
// divergence through Fetch instead.
var offsetForLeaderEpoch = handler{
	key:    kafka.KeyOffsetForLeaderEpoch,
	decode: decodeOffsetForLeaderEpoch,
	encode: encodeOffsetForLeaderEpoch,
}

func decodeOffsetForLeaderEpoch(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.OffsetForLeaderEpochRequest)
	body := &event.OffsetForLeaderEpoch{}
	for i := range req.Topics {
		topic := &req.Topics[i]
		body.Partitions = slices.Grow(body.Partitions, len(topic.Partitions))
		for j := range topic.Partitions {
			from := &topic.Partitions[j]
			body.Partitions = append(body.Partitions, event.EpochPartition{
				Name: topic.Topic, Partition: from.Partition, CurrentEpoch: from.CurrentLeaderEpoch,
				Epoch: from.LeaderEpoch,
			})
		}
	}
	return body, nil
}

func encodeOffsetForLeaderEpoch(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req := p.request.(*kmsg.OffsetForLeaderEpochRequest)
	results := as[*event.OffsetForLeaderEpochReply](p, reply).Partitions
	items := 0
	for i := range req.Topics {
		items += len(req.Topics[i].Partitions)
	}
	p.checkCount(len(results), items)
	resp := response(p, kmsg.NewPtrOffsetForLeaderEpochResponse)
	resp.Topics = make([]kmsg.OffsetForLeaderEpochResponseTopic, len(req.Topics))
	for i := range req.Topics {
		from, to := &req.Topics[i], &resp.Topics[i]
		to.Topic = from.Topic
		to.Partitions = make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(from.Partitions))
		for j := range from.Partitions {
			r, part := &results[0], kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			results = results[1:]
			part.Partition, part.ErrorCode = from.Partitions[j].Partition, int16(r.Code)
			if r.Code == event.CodeNone {
				part.LeaderEpoch, part.EndOffset = r.Epoch, r.End
			}
			to.Partitions[j] = part
		}
	}
	return p.reply(resp, items)
}
