package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ShareGroupHeartbeat (key 76), version 1 (KIP-932).
var shareGroupHeartbeat = handler{
	key:    kafka.KeyShareGroupHeartbeat,
	decode: decodeShareGroupHeartbeat,
	encode: encodeShareGroupHeartbeat,
}

func decodeShareGroupHeartbeat(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ShareGroupHeartbeatRequest)
	if reason := invalidShareHeartbeat(req); reason != "" {
		resp := response(p, kmsg.NewPtrShareGroupHeartbeatResponse)
		resp.ErrorCode, resp.ErrorMessage = int16(event.CodeInvalidRequest), &reason
		return nil, resp
	}
	slices.Sort(req.SubscribedTopicNames)
	return &event.ShareHeartbeat{
		GroupID: event.GroupID(req.GroupID), Client: p.client(), MemberID: req.MemberID, Epoch: req.MemberEpoch,
		Rack: value(req.RackID), Topics: slices.Clone(slices.Compact(req.SubscribedTopicNames)),
	}, nil
}

func invalidShareHeartbeat(req *kmsg.ShareGroupHeartbeatRequest) string {
	switch {
	case strings.TrimSpace(req.GroupID) == "" || req.MemberID == "":
		return "GroupId and MemberId can't be empty."
	case req.MemberEpoch < event.EpochLeave:
		return "MemberEpoch is invalid."
	case req.MemberEpoch == event.EpochJoin && len(req.SubscribedTopicNames) == 0:
		return "SubscribedTopicNames must be set in first request."
	}
	return ""
}

func encodeShareGroupHeartbeat(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ConsumerHeartbeatReply](p, reply), response(p, kmsg.NewPtrShareGroupHeartbeatResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = text(r.MemberID), r.Epoch, r.IntervalMs
	if r.Assignment != nil {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
	}
	for _, t := range r.Assignment {
		resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
			kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.ID, Partitions: t.Partitions})
	}
	return p.reply(resp, 1+len(r.Assignment))
}
