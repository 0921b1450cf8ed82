package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// BrokerHeartbeat (key 63), version 1, between brokers (KIP-631). WantFence is unused. An
// unfenced broker is reported as caught up.
func brokerHeartbeat() handler {
	return handler{
		key:     kafka.KeyBrokerHeartbeat,
		request: func() kmsg.Request { return kmsg.NewPtrBrokerHeartbeatRequest() },
		decode:  decodeBrokerHeartbeat,
		encode:  encodeBrokerHeartbeat,
		senders: []sender{{
			accepts: isType[*event.BrokerHeartbeat],
			request: brokerHeartbeatRequest,
			parse:   parseBrokerHeartbeatResponse,
		}},
	}
}

func brokerHeartbeatRequest(sent event.Body) kmsg.Request {
	b, req := sent.(*event.BrokerHeartbeat), kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset, req.WantShutdown = int32(b.Broker), b.Epoch, b.Offset,
		b.WantShutdown
	for _, id := range b.Offline {
		req.OfflineLogDirs = append(req.OfflineLogDirs, id)
	}
	setNodes(&req.UnknownTags, tagUnreachable, b.Unreachable)
	setLoad(&req.UnknownTags, b.Load)
	return req
}

func decodeBrokerHeartbeat(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.BrokerHeartbeatRequest)
	b := &event.BrokerHeartbeat{
		Broker: event.NodeID(req.BrokerID), Epoch: req.BrokerEpoch, Offset: req.CurrentMetadataOffset,
		WantShutdown: req.WantShutdown, Unreachable: taggedNodes(&req.UnknownTags, tagUnreachable),
		Load: taggedLoad(&req.UnknownTags),
	}
	for _, id := range req.OfflineLogDirs {
		b.Offline = append(b.Offline, id)
	}
	return b, nil
}

func encodeBrokerHeartbeat(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.BrokerHeartbeatReply](p, reply), response(p, kmsg.NewPtrBrokerHeartbeatResponse)
	resp.ErrorCode, resp.IsCaughtUp, resp.IsFenced, resp.ShouldShutdown = int16(r.Code), !r.Fenced, r.Fenced,
		r.ShouldShutdown
	return p.reply(resp, 0)
}

func parseBrokerHeartbeatResponse(_ event.Body, result kmsg.Response) event.Body {
	resp := result.(*kmsg.BrokerHeartbeatResponse)
	return &event.BrokerHeartbeatReply{
		Code: event.Code(resp.ErrorCode), Fenced: resp.IsFenced, ShouldShutdown: resp.ShouldShutdown,
	}
}
