package group

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
)

// consumerHeartbeat serves ConsumerGroupHeartbeat, with which a KIP-848 member joins, stays and leaves.
func (c *Coordinator) consumerHeartbeat(req *event.ConsumerHeartbeat) event.Body {
	if rejection := c.validateHeartbeat(req); rejection.Code != event.CodeNone {
		return req.ErrorReply(rejection)
	}
	g, rejection := findAs[*consumerGroup](c, req.GroupID, "consumer")
	if g == nil && req.Epoch == event.EpochJoin {
		g, rejection = c.upgrade(req)
	}
	if g == nil {
		return req.ErrorReply(c.heartbeatFailure(req.GroupID, req.Epoch, rejection))
	}
	m, rejection := g.sender(req)
	if rejection.Code != event.CodeNone {
		return req.ErrorReply(rejection)
	}

	switch req.Epoch {
	case event.EpochLeave:
		g.fence(m)
	case event.EpochStaticLeave:
		g.suspend(m)
	default:
		return g.advance(m, req)
	}
	return &event.ConsumerHeartbeatReply{MemberID: req.MemberID, Epoch: req.Epoch}
}

// validateHeartbeat checks the fields of req. The messages are those that Kafka's clients know.
func (c *Coordinator) validateHeartbeat(req *event.ConsumerHeartbeat) event.Failure {
	joining := req.Epoch == event.EpochJoin
	switch {
	case req.GroupID == "":
		return failure(event.CodeInvalidRequest, "GroupId can't be empty.")
	case req.Epoch < event.EpochStaticLeave:
		return failure(event.CodeInvalidRequest, "MemberEpoch %d is invalid.", req.Epoch)
	case req.Epoch == event.EpochStaticLeave && req.InstanceID == "" && !c.fromStaticMember(req):
		return failure(event.CodeInvalidRequest, "InstanceId can't be null.")
	case joining && req.RebalanceTimeoutMs == -1:
		return failure(event.CodeInvalidRequest, "RebalanceTimeoutMs must be provided in first request.")
	case joining && (req.Owned == nil || len(req.Owned) > 0):
		return failure(event.CodeInvalidRequest, "TopicPartitions must be empty when (re-)joining.")
	case joining && req.Topics == nil && !req.HasRegex:
		return failure(event.CodeInvalidRequest,
			"Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case req.Assignor != "" && !slices.Contains(c.cfg.assignors, req.Assignor):
		return failure(event.CodeUnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: %s.",
			req.Assignor, strings.Join(c.cfg.assignors, ", "))
	case req.Regex != "":
		if _, _, err := coordinator.CompileRegex(req.Regex); err != nil {
			return failure(event.CodeInvalidRegularExpression, "SubscribedTopicRegex is invalid: %v.", err)
		}
	}
	return event.Failure{}
}

// fromStaticMember reports whether req comes from a known static member. franz-go 1.22 omits the instance ID when such
// a member leaves. Kafka rejects that, and then refuses the member's next process until the session expires.
func (c *Coordinator) fromStaticMember(req *event.ConsumerHeartbeat) bool {
	g, _ := findAs[*consumerGroup](c, req.GroupID, "consumer")
	if g == nil {
		return false
	}
	m := g.members[req.MemberID]
	return m != nil && m.InstanceID != ""
}

// advance applies a heartbeat from m, or from a new member if m is nil.
func (g *consumerGroup) advance(m *consumerMember, req *event.ConsumerHeartbeat) event.Body {
	next := metadataAfter(m, req)
	if next.MemberID == "" {
		next.MemberID = g.group.coordinator.newMemberID(req.ClientID)
	}
	if rejection := g.checkRoom(m, next); rejection.Code != event.CodeNone {
		return req.ErrorReply(rejection)
	}

	m = g.update(m, next)
	if m.state != memberRevoking {
		g.runtime.Cancel(&m.rebalance) // the timer may be left from its time as a classic member
	}
	g.renewSession(m)
	if m.identity != req.Identity && m.regex != "" {
		// The principal decides which of the matching topics the member may see.
		m.identity = req.Identity
		g.regexes.changed = true
	}

	rejection := g.assignIfDue(g.configuredNow(g.kind.assignmentInterval))
	if rejection.Code != event.CodeNone {
		return req.ErrorReply(rejection)
	}
	changed := g.reconcile(m, req.Owned)

	reply := &event.ConsumerHeartbeatReply{MemberID: m.MemberID, Epoch: m.epoch, IntervalMs: g.heartbeatMs()}
	// A client sends all fields after any error, because it may have missed an assignment.
	hasAllFields := req.RebalanceTimeoutMs != -1 && (req.Topics != nil || req.HasRegex) && req.Owned != nil
	if changed || hasAllFields {
		// Deleted topics are included, so that the client acknowledges their revocation.
		reply.Assignment = m.assigned.byID()
	}
	return reply
}
