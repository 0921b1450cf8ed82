package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// InitProducerId (key 22), versions 0 to 5.
//
//	v0   transactional id and timeout
//	v1   no change in layout
//	v2   flexible
//	v3   previous producer id and epoch, to be bumped (KIP-360)
//	v4   PRODUCER_FENCED (KIP-588)
//	v5   no change in layout (KIP-890)
//
// An empty transactional ID is rejected, as is a producer ID without an epoch or vice versa.
var initProducerID = handler{
	key:    kafka.KeyInitProducerID,
	decode: decodeInitProducerID,
	encode: encodeInitProducerID,
}

func decodeInitProducerID(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.InitProducerIDRequest)
	emptyID := req.TransactionalID != nil && *req.TransactionalID == ""
	if emptyID || (req.ProducerID < 0) != (req.ProducerEpoch < 0) {
		return nil, initProducerIDResponse(p, &event.InitProducerIDReply{Code: event.CodeInvalidRequest})
	}
	return &event.InitProducerID{
		Transactional:   req.TransactionalID != nil,
		TransactionalID: value(req.TransactionalID),
		TimeoutMs:       req.TransactionTimeoutMillis,
		ProducerID:      max(req.ProducerID, -1),
		ProducerEpoch:   max(req.ProducerEpoch, -1),
	}, nil
}

func encodeInitProducerID(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return p.reply(initProducerIDResponse(p, as[*event.InitProducerIDReply](p, reply)), 0)
}

func initProducerIDResponse(p *Pending, r *event.InitProducerIDReply) kmsg.Response {
	resp := response(p, kmsg.NewPtrInitProducerIDResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = p.fencedSince(4, r.Code), r.ProducerID, r.ProducerEpoch
	if r.Code != event.CodeNone {
		resp.ProducerID, resp.ProducerEpoch = -1, -1
	}
	return resp
}
