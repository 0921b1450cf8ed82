package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ConsumerGroupHeartbeat (key 68), versions 0 and 1 (KIP-848).
//
//	v0   the coordinator generates the member id
//	v1   the client generates it (KIP-1082); subscription by regular expression
var consumerGroupHeartbeat = handler{
	key:    kafka.KeyConsumerGroupHeartbeat,
	decode: decodeConsumerGroupHeartbeat,
	encode: encodeConsumerGroupHeartbeat,
}

func decodeConsumerGroupHeartbeat(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ConsumerGroupHeartbeatRequest)
	if field := emptyHeartbeatField(req); field != "" {
		resp := response(p, kmsg.NewPtrConsumerGroupHeartbeatResponse)
		resp.ErrorCode, resp.ErrorMessage = int16(event.CodeInvalidRequest), text(field+" can't be empty.")
		return nil, resp
	}
	slices.Sort(req.SubscribedTopicNames)
	body := &event.ConsumerHeartbeat{
		GroupID: event.GroupID(req.Group), Member: groupMember(req.MemberID, req.InstanceID), Client: p.client(),
		Epoch: req.MemberEpoch, Rack: value(req.RackID), Assignor: value(req.ServerAssignor),
		RebalanceTimeoutMs: req.RebalanceTimeoutMillis, Topics: slices.Clone(slices.Compact(req.SubscribedTopicNames)),
		HasRegex: req.SubscribedTopicRegex != nil, Regex: value(req.SubscribedTopicRegex),
	}
	if req.Topics != nil {
		body.Owned = []event.TP{}
	}
	for _, t := range req.Topics {
		for _, partition := range t.Partitions {
			body.Owned = append(body.Owned, event.TP{Topic: t.TopicID, Partition: partition})
		}
	}
	slices.SortFunc(body.Owned, event.TP.Compare)
	body.Owned = slices.Compact(body.Owned)
	return body, nil
}

// emptyHeartbeatField returns the name of a field that must not be empty but is, or "".
func emptyHeartbeatField(req *kmsg.ConsumerGroupHeartbeatRequest) string {
	switch {
	case req.MemberID == "" && (req.Version >= 1 || req.MemberEpoch != event.EpochJoin):
		return "MemberId"
	case req.InstanceID != nil && *req.InstanceID == "":
		return "InstanceId"
	case req.RackID != nil && *req.RackID == "":
		return "RackId"
	}
	return ""
}

func encodeConsumerGroupHeartbeat(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ConsumerHeartbeatReply](p, reply), response(p, kmsg.NewPtrConsumerGroupHeartbeatResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = text(r.MemberID), r.Epoch, r.IntervalMs
	if r.Assignment != nil {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	}
	for _, t := range r.Assignment {
		resp.Assignment.Topics = append(resp.Assignment.Topics,
			kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.ID, Partitions: t.Partitions})
	}
	return p.reply(resp, 1+len(r.Assignment))
}
