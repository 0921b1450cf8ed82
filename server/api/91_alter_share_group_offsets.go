package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterShareGroupOffsets (key 91), version 0 (KIP-932).
var alterShareGroupOffsets = handler{
	key:    kafka.KeyAlterShareGroupOffsets,
	decode: decodeAlterShareGroupOffsets,
	encode: encodeAlterShareGroupOffsets,
}

func decodeAlterShareGroupOffsets(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AlterShareGroupOffsetsRequest)
	topics := make([]event.ShareTopicOffsets, len(req.Topics))
	for i, t := range req.Topics {
		topics[i].Name, topics[i].Partitions = t.Topic, make([]event.ShareOffset, len(t.Partitions))
		for j, o := range t.Partitions {
			topics[i].Partitions[j] = event.ShareOffset{Partition: o.Partition, Start: o.StartOffset}
		}
	}
	return &event.ShareOffsets{GroupID: event.GroupID(req.GroupID), Action: event.AlterOffsets, Topics: topics}, nil
}

func encodeAlterShareGroupOffsets(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ShareOffsetsReply](p, reply), response(p, kmsg.NewPtrAlterShareGroupOffsetsResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	for _, t := range r.Topics {
		to := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Name, TopicID: t.ID}
		for _, o := range t.Partitions {
			to.Partitions = append(to.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{
				Partition: o.Partition, ErrorCode: int16(cmp.Or(t.Code, o.Code)),
				ErrorMessage: p.itemText(t.Code, t.Reason),
			})
		}
		resp.Topics = append(resp.Topics, to)
	}
	return p.reply(resp, len(resp.Topics))
}
