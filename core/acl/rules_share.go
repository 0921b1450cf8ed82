package acl

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// CheckShareFetch fails unless the sender of req may read the topic. The calls for one request share reasons.
func (g *Guard) CheckShareFetch(
	im *metadata.Image, req *event.ShareFetch, topic event.UUID, reasons *ReasonBudget, out *event.Buf,
) event.Failure {
	if g == nil || g.policy.exempt(req.Identity) {
		return event.Failure{}
	}
	g.reasons = *reasons
	f := access{g, im, req.Identity}.topicOrID(event.ACLRead, "", topic)
	*reasons = g.reasons
	g.auditDenials(req.Identity, req, out)
	return f
}

func (a access) shareOffsets(req *event.ShareOffsets) Decision {
	onGroup, onTopic := event.ACLRead, event.ACLRead
	switch req.Action {
	case event.DescribeOffsets:
		onGroup, onTopic = event.ACLDescribe, event.ACLDescribe
	case event.DeleteOffsets:
		onGroup = event.ACLDelete
	}
	if f := a.group(onGroup, string(req.GroupID)); f.Code != event.CodeNone {
		return whole(req, f)
	}
	allowed, failures := split(req.Topics, func(t *event.ShareTopicOffsets) event.Failure {
		return a.topic(onTopic, t.Name)
	})
	part := new(*req)
	part.Topics = allowed
	return then(serve(part), func(r *event.ShareOffsetsReply) {
		if req.Topics == nil {
			r.Topics = slices.DeleteFunc(r.Topics, func(t event.ShareTopicOffsets) bool { return !a.seesTopic(t.Name) })
		} else if failures != nil {
			if r.Code != event.CodeNone { // denials are reported even then
				r.Topics = slices.Clone(allowed)
				for i := range r.Topics {
					r.Topics[i].Code = r.Code
				}
			}
			r.Topics = merge(r.Topics, failures, func(i int) event.ShareTopicOffsets {
				t := req.Topics[i]
				t.Code, t.Reason = failures[i].Code, failures[i].Reason
				return t
			})
		}
	})
}
