package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ShareGroupDescribe (key 77), version 1 (KIP-932).
var shareGroupDescribe = handler{
	key:    kafka.KeyShareGroupDescribe,
	decode: decodeShareGroupDescribe,
	encode: encodeShareGroupDescribe,
}

func decodeShareGroupDescribe(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ShareGroupDescribeRequest)
	return groupBatch(&req.GroupIDs, func(id event.GroupID) event.KeyedRequest {
		return &event.DescribeShareGroup{GroupID: id}
	}), nil
}

func encodeShareGroupDescribe(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, resp := p.request.(*kmsg.ShareGroupDescribeRequest), response(p, kmsg.NewPtrShareGroupDescribeResponse)
	resp.Groups = make([]kmsg.ShareGroupDescribeResponseGroup, len(req.GroupIDs))
	for i, r := range groupResults[*event.DescribeConsumerGroupReply](p, reply, len(req.GroupIDs)) {
		g := &resp.Groups[i]
		g.ErrorCode, g.ErrorMessage, g.GroupID, g.GroupState = int16(r.Code), text(r.Reason), req.GroupIDs[i], r.State
		g.GroupEpoch, g.AssignmentEpoch, g.Assignor = r.Epoch, r.AssignmentEpoch, r.Assignor
		g.AuthorizedOperations = authorizedOperations(req.IncludeAuthorizedOperations && g.ErrorCode == 0,
			groupOperations, r.Denied)
		for _, m := range r.Members {
			to := kmsg.ShareGroupDescribeResponseGroupMember{
				MemberID: m.MemberID, RackID: text(m.Rack), MemberEpoch: m.Epoch, ClientID: m.ClientID,
				ClientHost: m.ClientHost, SubscribedTopicNames: m.Topics,
			}
			for _, t := range describedAssignment(m.Assignment).TopicPartitions {
				to.Assignment.TopicPartitions = append(to.Assignment.TopicPartitions,
					kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition(t))
			}
			g.Members = append(g.Members, to)
		}
	}
	return p.reply(resp, len(resp.Groups))
}
