package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AllocateProducerIds (key 67), version 0, between brokers (KIP-730). It carries a forwarded PIDRequest. A custom
// tagged field in the response holds the metadata offset of the allocation.
func allocateProducerIDs() handler {
	return handler{
		key:     kafka.KeyAllocateProducerIDs,
		request: func() kmsg.Request { return kmsg.NewPtrAllocateProducerIDsRequest() },
		decode:  decodeAllocateProducerIDs,
		encode:  encodeAllocateProducerIDs,
		senders: []sender{{
			accepts: isForward[*event.PIDRequest],
			request: allocateProducerIDsRequest,
			parse:   parseAllocateProducerIDsResponse,
		}},
	}
}

func allocateProducerIDsRequest(sent event.Body) kmsg.Request {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID = int32(sent.(*event.Forward).Broker)
	return req
}

func decodeAllocateProducerIDs(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AllocateProducerIDsRequest)
	return &event.Forward{Broker: event.NodeID(req.BrokerID), Request: &event.PIDRequest{}}, nil
}

func encodeAllocateProducerIDs(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.Forwarded](p, reply), response(p, kmsg.NewPtrAllocateProducerIDsResponse)
	resp.ErrorCode = int16(r.Code)
	if r.Code == event.CodeNone {
		block := as[*event.PIDBlock](p, r.Reply)
		resp.ProducerIDStart, resp.ProducerIDLen = block.First, block.Count
	}
	setInt64(&resp.UnknownTags, tagOffset, r.Offset)
	return p.reply(resp, 0)
}

func parseAllocateProducerIDsResponse(_ event.Body, result kmsg.Response) event.Body {
	resp := result.(*kmsg.AllocateProducerIDsResponse)
	offset, ok := taggedInt64(&resp.UnknownTags, tagOffset)
	if !ok {
		return nil
	}
	r := &event.Forwarded{Code: event.Code(resp.ErrorCode), Offset: offset}
	if r.Code == event.CodeNone {
		r.Reply = &event.PIDBlock{First: resp.ProducerIDStart, Count: resp.ProducerIDLen}
	}
	return r
}
