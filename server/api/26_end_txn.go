package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// EndTxn (key 26), versions 0 to 5.
//
//	v2   PRODUCER_FENCED (KIP-588)
//	v3   flexible
//	v5   bumps the epoch, and returns the next producer id and epoch (KIP-890)
var endTxn = handler{
	key:    kafka.KeyEndTxn,
	decode: decodeEndTxn,
	encode: encodeEndTxn,
}

func decodeEndTxn(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.EndTxnRequest)
	return &event.EndTxn{
		TransactionalID: event.TransactionalID(req.TransactionalID),
		Producer:        event.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
		Commit:          req.Commit,
		Bump:            req.Version >= 5,
	}, nil
}

func encodeEndTxn(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.InitProducerIDReply](p, reply), response(p, kmsg.NewPtrEndTxnResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = p.fencedSince(2, r.Code), r.ProducerID, r.ProducerEpoch
	return p.reply(resp, 0)
}
