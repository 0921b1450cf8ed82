package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Heartbeat (key 12), versions 0 to 4.
//
//	v1   throttle time
//	v3   instance id (KIP-345)
//	v4   flexible
var heartbeat = handler{
	key:    kafka.KeyHeartbeat,
	decode: decodeHeartbeat,
	encode: encodeHeartbeat,
}

func decodeHeartbeat(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.HeartbeatRequest)
	return &event.Heartbeat{
		GroupID: event.GroupID(req.Group), Member: groupMember(req.MemberID, req.InstanceID),
		Generation: req.Generation,
	}, nil
}

func encodeHeartbeat(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	resp := response(p, kmsg.NewPtrHeartbeatResponse)
	// Like Kafka, report success while loading: the Java client treats that error as fatal here.
	if code := as[*event.GroupReply](p, reply).Code; code != event.CodeCoordinatorLoadInProgress {
		resp.ErrorCode = int16(code)
	}
	return p.reply(resp, 0)
}
