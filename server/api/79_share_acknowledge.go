package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ShareAcknowledge (key 79), versions 1 and 2.
//
//	v1   acknowledgement in a share session (KIP-932)
//	v2   lock renewal (KIP-1222)
var shareAcknowledge = handler{
	key:    kafka.KeyShareAcknowledge,
	decode: decodeShareAcknowledge,
	encode: encodeShareFetch,
}

func decodeShareAcknowledge(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ShareAcknowledgeRequest)
	body := &event.ShareFetch{
		Group: value(req.GroupID), Member: value(req.MemberID), Epoch: req.ShareSessionEpoch, AcknowledgeOnly: true,
	}
	for _, t := range req.Topics {
		for _, part := range t.Partitions {
			x := event.ShareFetchPartition{TP: event.TP{Topic: t.TopicID, Partition: part.Partition}}
			for _, b := range part.AcknowledgementBatches {
				addAcks(&x, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes, req.IsRenewAck)
			}
			body.Partitions = append(body.Partitions, x)
		}
	}
	if reason := normalizeShareFetch(body); reason != "" {
		resp := response(p, kmsg.NewPtrShareAcknowledgeResponse)
		resp.ErrorCode, resp.ErrorMessage = int16(event.CodeInvalidRequest), &reason
		return nil, resp
	}
	return body, nil
}
