package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// UnregisterBroker (key 64), version 0, flexible (KIP-631). It removes a decommissioned broker.
var unregisterBroker = handler{
	key: kafka.KeyUnregisterBroker,
	decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
		return &event.UnregisterBroker{
			Broker: event.NodeID(p.request.(*kmsg.UnregisterBrokerRequest).BrokerID),
		}, nil
	},
	encode: func(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
		r, resp := as[*event.AdminReply](p, reply), response(p, kmsg.NewPtrUnregisterBrokerResponse)
		resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
		return p.reply(resp, 0)
	},
}
