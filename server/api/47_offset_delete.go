package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// OffsetDelete (key 47), version 0 (KIP-496).
var offsetDelete = handler{
	key:    kafka.KeyOffsetDelete,
	decode: decodeOffsetDelete,
	encode: encodeOffsetDelete,
}

func decodeOffsetDelete(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.OffsetDeleteRequest)
	body := &event.OffsetDelete{
		GroupID: event.GroupID(req.Group), Topics: make([]event.TopicPartitions, len(req.Topics)),
	}
	for i, t := range req.Topics {
		body.Topics[i].Name, body.Topics[i].Partitions = t.Topic, make([]int32, len(t.Partitions))
		for j := range t.Partitions {
			body.Topics[i].Partitions[j] = t.Partitions[j].Partition
		}
	}
	return body, nil
}

func encodeOffsetDelete(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, r := p.request.(*kmsg.OffsetDeleteRequest), as[*event.GroupReply](p, reply)
	resp, items := response(p, kmsg.NewPtrOffsetDeleteResponse), 0
	resp.ErrorCode = int16(r.Code)
	if r.Code != event.CodeNone {
		return p.reply(resp, 0)
	}
	for _, t := range req.Topics {
		items += len(t.Partitions)
	}
	codes := itemCodes(p, r, items)
	resp.Topics = make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		results := make([]kmsg.OffsetDeleteResponseTopicPartition, len(t.Partitions))
		for j := range results {
			results[j].Partition, results[j].ErrorCode = t.Partitions[j].Partition, int16(codes[j])
		}
		codes = codes[len(results):]
		resp.Topics[i] = kmsg.OffsetDeleteResponseTopic{Topic: t.Topic, Partitions: results}
	}
	return p.reply(resp, items/8)
}
