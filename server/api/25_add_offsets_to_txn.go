package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AddOffsetsToTxn (key 25), versions 0 to 4.
//
//	v2   PRODUCER_FENCED (KIP-588)
//	v3   flexible
//	v4   no change in layout
var addOffsetsToTxn = handler{
	key:    kafka.KeyAddOffsetsToTxn,
	decode: decodeAddOffsetsToTxn,
	encode: encodeAddOffsetsToTxn,
}

func decodeAddOffsetsToTxn(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AddOffsetsToTxnRequest)
	return &event.AddOffsetsToTxn{
		TransactionalID: event.TransactionalID(req.TransactionalID),
		Producer:        event.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
		Group:           req.Group,
	}, nil
}

func encodeAddOffsetsToTxn(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	resp := response(p, kmsg.NewPtrAddOffsetsToTxnResponse)
	resp.ErrorCode = p.fencedSince(2, as[*event.GroupReply](p, reply).Code)
	return p.reply(resp, 0)
}
