package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeGroups (key 15), versions 0 to 6.
//
//	v0   an unknown group is Dead, without an error
//	v1   throttle time
//	v3   authorized operations (KIP-430)
//	v4   instance ids (KIP-345)
//	v5   flexible
//	v6   GROUP_ID_NOT_FOUND and an error message (KIP-1043)
var describeGroups = handler{
	key:    kafka.KeyDescribeGroups,
	decode: decodeDescribeGroups,
	encode: encodeDescribeGroups,
}

func decodeDescribeGroups(_ *API, p *Pending) (event.Body, kmsg.Response) {
	return groupBatch(&p.request.(*kmsg.DescribeGroupsRequest).Groups, func(id event.GroupID) event.KeyedRequest {
		return &event.DescribeGroup{GroupID: id}
	}), nil
}

func encodeDescribeGroups(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, resp := p.request.(*kmsg.DescribeGroupsRequest), response(p, kmsg.NewPtrDescribeGroupsResponse)
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(req.Groups))
	for i, r := range groupResults[*event.DescribeGroupReply](p, reply, len(req.Groups)) {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group, g.State, g.ProtocolType, g.Protocol = req.Groups[i], r.State, r.ProtocolType, r.Protocol
		if req.Version >= 6 || r.Code != event.CodeGroupIDNotFound {
			g.ErrorCode, g.ErrorMessage = int16(r.Code), text(r.Reason)
		}
		g.AuthorizedOperations = authorizedOperations(req.IncludeAuthorizedOperations && g.ErrorCode == 0,
			groupOperations, r.Denied)
		for _, m := range r.Members {
			g.Members = append(g.Members, kmsg.DescribeGroupsResponseGroupMember{
				MemberID: m.MemberID, InstanceID: text(m.InstanceID), ClientID: m.ClientID, ClientHost: m.ClientHost,
				ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment,
			})
		}
		resp.Groups[i] = g
	}
	return p.reply(resp, len(resp.Groups))
}
