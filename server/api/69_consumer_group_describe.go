package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ConsumerGroupDescribe (key 69), versions 0 and 1 (KIP-848).
//
//	v0   members, their assignments and authorized operations
//	v1   member type: 0 classic, 1 consumer (KIP-1099)
var consumerGroupDescribe = handler{
	key:    kafka.KeyConsumerGroupDescribe,
	decode: decodeConsumerGroupDescribe,
	encode: encodeConsumerGroupDescribe,
}

func decodeConsumerGroupDescribe(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ConsumerGroupDescribeRequest)
	return groupBatch(&req.Groups, func(id event.GroupID) event.KeyedRequest {
		return &event.DescribeConsumerGroup{GroupID: id}
	}), nil
}

func encodeConsumerGroupDescribe(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, resp := p.request.(*kmsg.ConsumerGroupDescribeRequest), response(p, kmsg.NewPtrConsumerGroupDescribeResponse)
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(req.Groups))
	for i, r := range groupResults[*event.DescribeConsumerGroupReply](p, reply, len(req.Groups)) {
		g := kmsg.NewConsumerGroupDescribeResponseGroup()
		g.ErrorCode, g.ErrorMessage, g.Group, g.State = int16(r.Code), text(r.Reason), req.Groups[i], r.State
		g.Epoch, g.AssignmentEpoch, g.AssignorName = r.Epoch, r.AssignmentEpoch, r.Assignor
		g.AuthorizedOperations = authorizedOperations(req.IncludeAuthorizedOperations && g.ErrorCode == 0,
			groupOperations, r.Denied)
		for _, m := range r.Members {
			to := kmsg.ConsumerGroupDescribeResponseGroupMember{
				MemberID: m.MemberID, InstanceID: text(m.InstanceID), RackID: text(m.Rack), MemberEpoch: m.Epoch,
				ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopics: m.Topics,
				SubscribedTopicRegex: new(m.Regex), Assignment: describedAssignment(m.Assignment),
				TargetAssignment: describedAssignment(m.Target),
			}
			if !m.Classic {
				to.MemberType = 1
			}
			g.Members = append(g.Members, to)
		}
		resp.Groups[i] = g
	}
	return p.reply(resp, len(resp.Groups))
}

func describedAssignment(topics []event.TopicPartitions) (a kmsg.Assignment) {
	for _, t := range topics {
		a.TopicPartitions = append(a.TopicPartitions,
			kmsg.AssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: t.Partitions})
	}
	return a
}
