package api

import (
	"bytes"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// JoinGroup (key 11), versions 0 to 9.
//
//	v0   the session timeout is also the rebalance timeout
//	v1   rebalance timeout
//	v2   throttle time
//	v4   a new member must join again with its id (KIP-394)
//	v5   instance id (KIP-345)
//	v6   flexible
//	v7   protocol type in the response; nullable protocol (KIP-559)
//	v8   reason, which is ignored
//	v9   skip assignment (KIP-814)
var joinGroup = handler{
	key:    kafka.KeyJoinGroup,
	decode: decodeJoinGroup,
	encode: encodeJoinGroup,
}

func decodeJoinGroup(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.JoinGroupRequest)
	req.Protocols = deduplicate(req.Protocols, func(a, b *kmsg.JoinGroupRequestProtocol) int {
		return strings.Compare(a.Name, b.Name)
	})
	body := &event.JoinGroup{
		GroupID: event.GroupID(req.Group), Member: groupMember(req.MemberID, req.InstanceID), Client: p.client(),
		SessionTimeoutMs: req.SessionTimeoutMillis, RebalanceTimeoutMs: req.RebalanceTimeoutMillis,
		ProtocolType: req.ProtocolType, Protocols: make([]event.GroupProtocol, len(req.Protocols)),
		RequireMemberID: req.Version >= 4, CanSkipAssignment: req.Version >= 9,
	}
	if req.Version == 0 || body.RebalanceTimeoutMs < 0 {
		body.RebalanceTimeoutMs = body.SessionTimeoutMs
	}
	for i, protocol := range req.Protocols {
		body.Protocols[i] = event.GroupProtocol{Name: protocol.Name, Metadata: bytes.Clone(protocol.Metadata)}
	}
	return body, nil
}

func encodeJoinGroup(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.JoinGroupReply](p, reply), response(p, kmsg.NewPtrJoinGroupResponse)
	resp.ErrorCode, resp.Generation, resp.SkipAssignment = int16(r.Code), r.Generation, r.SkipAssignment
	resp.ProtocolType, resp.Protocol = text(r.ProtocolType), text(r.Protocol)
	resp.LeaderID, resp.MemberID = r.Leader, r.MemberID
	for _, m := range r.Members {
		resp.Members = append(resp.Members, kmsg.JoinGroupResponseMember{
			MemberID: m.MemberID, InstanceID: text(m.InstanceID), ProtocolMetadata: m.Metadata,
		})
	}
	return p.reply(resp, 2+2*len(r.Members))
}
