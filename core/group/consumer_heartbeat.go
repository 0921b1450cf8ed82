package group

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func (c *Coordinator) consumerHeartbeat(req *event.ConsumerHeartbeat) event.Body {
	if f := c.validateHeartbeat(req); f.Code != event.CodeNone {
		return req.ErrorReply(f)
	}
	g, f := findAs[*consumerGroup](c, req.GroupID, "consumer")
	if g == nil && req.Epoch == event.EpochJoin {
		g, f = c.upgrade(req)
	}
	if g == nil {
		return req.ErrorReply(f)
	}
	m, f := g.sender(req)
	switch {
	case f.Code != event.CodeNone:
		return req.ErrorReply(f)
	case req.Epoch == event.EpochLeave:
		g.fence(m)
	case req.Epoch == event.EpochStaticLeave:
		g.suspend(m)
	default:
		return g.advance(m, req)
	}
	return &event.ConsumerHeartbeatReply{MemberID: req.MemberID, Epoch: req.Epoch}
}

// renewWithoutWriting keeps the sender in its group while the coordinator cannot serve its heartbeats.
func (c *Coordinator) renewWithoutWriting(req *event.ConsumerHeartbeat) {
	if g, _ := findAs[*consumerGroup](c, req.GroupID, "consumer"); g != nil && req.Epoch > 0 {
		if m, f := g.sender(req); f.Code == event.CodeNone {
			g.renewSession(m)
		}
	}
}

func (c *Coordinator) validateHeartbeat(req *event.ConsumerHeartbeat) event.Failure {
	switch joining := req.Epoch == event.EpochJoin; {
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
	return g != nil && g.members[req.MemberID] != nil && g.members[req.MemberID].InstanceID != ""
}

// sender returns the member that req comes from or replaces, or nil for a new member.
func (g *consumerGroup) sender(req *event.ConsumerHeartbeat) (*consumerMember, event.Failure) {
	if req.Epoch == event.EpochJoin {
		switch m, static := g.members[req.MemberID], g.byInstance[req.InstanceID]; {
		case static == nil || static == m:
			return m, event.Failure{}
		case m != nil || static.epoch != event.EpochStaticLeave && !static.classic():
			g.confirmLeader() // G-10
			return nil, failure(event.CodeUnreleasedInstanceID, "Instance ID %s belongs to member %s.",
				req.InstanceID, static.MemberID)
		default:
			return static, event.Failure{}
		}
	}
	m, code := g.member(req.Member)
	if m == nil {
		return nil, failure(code, "Member %s is not a member of group %s.", req.MemberID, g.id)
	}
	missedResponse := req.Epoch == m.previousEpoch && req.Epoch < m.epoch &&
		req.Owned != nil && len(partitions(req.Owned).without(m.assigned.has)) == 0
	if req.Epoch < 0 || req.Epoch == m.epoch || missedResponse {
		return m, event.Failure{}
	}
	return nil, failure(event.CodeFencedMemberEpoch,
		"The member has epoch %d, not %d. It must abandon its partitions and rejoin.", m.epoch, req.Epoch)
}

// suspend keeps a static member's partitions for its next process, until the session expires.
func (g *consumerGroup) suspend(m *consumerMember) {
	g.rt.Cancel(&m.rebalance)
	g.release(m, m.revoking)
	m.epoch, m.state, m.revoking = event.EpochStaticLeave, memberStable, nil
	g.writeAssignment(m)
}

// metadataAfter returns the metadata of m, which may be nil, with the changes in req.
func metadataAfter(m *consumerMember, req *event.ConsumerHeartbeat) *memberMetadata {
	next := &memberMetadata{}
	if req.Epoch != event.EpochJoin {
		*next = m.memberMetadata
	}
	next.MemberID, next.client, next.sessionMs, next.protocols = req.MemberID, req.Client, 0, nil
	next.InstanceID = cmp.Or(req.InstanceID, next.InstanceID)
	next.rack, next.assignor = cmp.Or(req.Rack, next.rack), cmp.Or(req.Assignor, next.assignor)
	if req.RebalanceTimeoutMs != -1 {
		next.rebalanceMs = req.RebalanceTimeoutMs
	}
	if req.Topics != nil {
		next.topics = req.Topics
	}
	if req.HasRegex {
		next.regex = req.Regex
	}
	return next
}

// advance applies a heartbeat from m, or from a new member if m is nil.
func (g *consumerGroup) advance(m *consumerMember, req *event.ConsumerHeartbeat) event.Body {
	next := metadataAfter(m, req)
	if next.MemberID == "" {
		next.MemberID = g.newMemberID(req.ClientID)
	}
	if f := g.checkRoom(m, next); f.Code != event.CodeNone {
		return req.ErrorReply(f)
	}
	m = g.update(m, next)
	if m.state != memberRevoking {
		g.rt.Cancel(&m.rebalance) // it may have been a classic member
	}
	g.renewSession(m)
	if m.identity != req.Identity && m.regex != "" {
		m.identity, g.regexes.changed = req.Identity, true
	}
	im := g.rt.Image()
	f := g.assignIfDue(im.GroupConfig(g.id, metadata.GroupAssignmentInterval, g.cfg.assignmentIntervalMs))
	if f.Code != event.CodeNone {
		return req.ErrorReply(f)
	}
	changed := g.reconcile(m, req.Owned)
	reply := &event.ConsumerHeartbeatReply{
		MemberID: m.MemberID, Epoch: m.epoch,
		IntervalMs: im.GroupConfig(g.id, metadata.GroupHeartbeatInterval, g.cfg.consumerHeartbeatMs),
	}
	if session := g.sessionMs(); reply.IntervalMs >= session { // the two configs can be changed separately
		reply.IntervalMs = session / 2
	}
	// A client sends all fields after any error, because it may have missed an assignment.
	full := req.RebalanceTimeoutMs != -1 && (req.Topics != nil || req.HasRegex) && req.Owned != nil
	if changed || full {
		reply.Assignment = m.assigned.byID() // with deleted topics, so that the client acknowledges their revocation
	}
	return reply
}
