package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// BrokerHeartbeat (key 63), version 1, between brokers (KIP-631). WantFence and OfflineLogDirs are unused. An
// unfenced broker is reported as caught up.
func brokerHeartbeat() handler {
	return handler{
		key:     kafka.KeyBrokerHeartbeat,
		request: func() kmsg.Request { return kmsg.NewPtrBrokerHeartbeatRequest() },
		decode:  decodeBrokerHeartbeat,
		encode:  encodeBrokerHeartbeat,
		senders: []asking{{
			accepts: isType[*event.BrokerHeartbeat],
			request: brokerHeartbeatRequest,
			answer:  brokerHeartbeatAnswer,
		}},
	}
}

func brokerHeartbeatRequest(asked event.Body) kmsg.Request {
	b, req := asked.(*event.BrokerHeartbeat), kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset, req.WantShutdown = int32(b.Broker), b.Epoch, b.Offset, b.WantStop
	return req
}

func decodeBrokerHeartbeat(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.BrokerHeartbeatRequest)
	return &event.BrokerHeartbeat{
		Broker: event.NodeID(req.BrokerID), Epoch: req.BrokerEpoch, Offset: req.CurrentMetadataOffset, WantStop: req.WantShutdown,
	}, nil
}

func encodeBrokerHeartbeat(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.BrokerHeartbeatReply](p, reply), response(p, kmsg.NewPtrBrokerHeartbeatResponse)
	resp.ErrorCode, resp.IsCaughtUp, resp.IsFenced, resp.ShouldShutdown = int16(r.Code), !r.Fenced, r.Fenced, r.MayStop
	return p.reply(resp, 0)
}

func brokerHeartbeatAnswer(_ event.Body, answer kmsg.Response) event.Body {
	resp := answer.(*kmsg.BrokerHeartbeatResponse)
	return &event.BrokerHeartbeatReply{Code: event.Code(resp.ErrorCode), Fenced: resp.IsFenced, MayStop: resp.ShouldShutdown}
}
