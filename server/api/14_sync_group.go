package api

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// SyncGroup (key 14), versions 0 to 5.
//
//	v1   throttle time
//	v3   instance id (KIP-345)
//	v4   flexible
//	v5   protocol type and name (KIP-559)
var syncGroup = handler{
	key:    kafka.KeySyncGroup,
	decode: decodeSyncGroup,
	encode: encodeSyncGroup,
}

func decodeSyncGroup(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.SyncGroupRequest)
	body := &event.SyncGroup{
		GroupID: event.GroupID(req.Group), Member: groupMember(req.MemberID, req.InstanceID),
		Generation: req.Generation, ProtocolType: value(req.ProtocolType), Protocol: value(req.Protocol),
		Assignments: make([]event.MemberAssignment, len(req.GroupAssignment)),
	}
	for i, a := range req.GroupAssignment {
		body.Assignments[i] = event.MemberAssignment{MemberID: a.MemberID, Assignment: bytes.Clone(a.MemberAssignment)}
	}
	return body, nil
}

func encodeSyncGroup(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.SyncGroupReply](p, reply), response(p, kmsg.NewPtrSyncGroupResponse)
	resp.ErrorCode, resp.MemberAssignment = int16(r.Code), r.Assignment
	resp.ProtocolType, resp.Protocol = text(r.ProtocolType), text(r.Protocol)
	if r.Code == event.CodeCoordinatorLoadInProgress { // as in Kafka: older clients do not expect that error here
		resp.ErrorCode = int16(event.CodeRebalanceInProgress)
	}
	return p.reply(resp, 1+len(r.Assignment)/replyItem)
}
