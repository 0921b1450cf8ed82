package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DeleteShareGroupOffsets (key 92), version 0 (KIP-932).
var deleteShareGroupOffsets = handler{
	key:    kafka.KeyDeleteShareGroupOffsets,
	decode: decodeDeleteShareGroupOffsets,
	encode: encodeDeleteShareGroupOffsets,
}

func decodeDeleteShareGroupOffsets(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DeleteShareGroupOffsetsRequest)
	topics := make([]event.ShareTopicOffsets, len(req.Topics))
	for i, t := range req.Topics {
		topics[i].Name = t.Topic
	}
	return &event.ShareOffsets{GroupID: event.GroupID(req.GroupID), Action: event.DeleteOffsets, Topics: topics}, nil
}

func encodeDeleteShareGroupOffsets(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ShareOffsetsReply](p, reply), response(p, kmsg.NewPtrDeleteShareGroupOffsetsResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	for _, t := range r.Topics {
		resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupOffsetsResponseTopic{
			Topic: t.Name, TopicID: t.ID, ErrorCode: int16(t.Code), ErrorMessage: text(t.Reason),
		})
	}
	return p.reply(resp, len(resp.Topics))
}
