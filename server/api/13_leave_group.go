package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// LeaveGroup (key 13), versions 0 to 5.
//
//	v0   one member
//	v1   throttle time
//	v3   several members, with instance ids (KIP-345)
//	v4   flexible
//	v5   reason, which is ignored
var leaveGroup = handler{
	key:    kafka.KeyLeaveGroup,
	decode: decodeLeaveGroup,
	encode: encodeLeaveGroup,
}

func decodeLeaveGroup(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.LeaveGroupRequest)
	if req.Version < 3 {
		req.Members = []kmsg.LeaveGroupRequestMember{{MemberID: req.MemberID}}
	}
	body := &event.LeaveGroup{GroupID: event.GroupID(req.Group), Members: make([]event.Member, len(req.Members))}
	for i, m := range req.Members {
		body.Members[i] = groupMember(m.MemberID, m.InstanceID)
	}
	return body, nil
}

func encodeLeaveGroup(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, r := p.request.(*kmsg.LeaveGroupRequest), as[*event.GroupReply](p, reply)
	codes, resp := itemCodes(p, r, len(req.Members)), response(p, kmsg.NewPtrLeaveGroupResponse)
	switch {
	case req.Version < 3:
		resp.ErrorCode = int16(codes[0])
	case r.Code != event.CodeNone:
		resp.ErrorCode = int16(r.Code)
	default:
		resp.Members = make([]kmsg.LeaveGroupResponseMember, len(codes))
		for i, m := range req.Members {
			resp.Members[i] = kmsg.LeaveGroupResponseMember{
				MemberID: m.MemberID, InstanceID: m.InstanceID, ErrorCode: int16(codes[i]),
			}
		}
	}
	return p.reply(resp, len(resp.Members))
}
