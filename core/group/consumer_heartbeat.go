package group

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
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
		return req.ErrorReply(rejection)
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

// renewWithoutWriting keeps the sender in its group while the coordinator cannot serve its heartbeats.
func (c *Coordinator) renewWithoutWriting(req *event.ConsumerHeartbeat) {
	g, _ := findAs[*consumerGroup](c, req.GroupID, "consumer")
	if g == nil || req.Epoch <= 0 {
		return
	}
	m, rejection := g.sender(req)
	if rejection.Code == event.CodeNone {
		g.renewSession(m)
	}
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

// sender returns the member that req comes from or replaces, or nil for a new member.
func (g *consumerGroup) sender(req *event.ConsumerHeartbeat) (*consumerMember, event.Failure) {
	if req.Epoch == event.EpochJoin {
		return g.joiner(req)
	}
	m, code := g.member(req.Member)
	if m == nil {
		return nil, failure(code, "Member %s is not a member of group %s.", req.MemberID, g.group.id)
	}

	leaving := req.Epoch < 0
	if leaving || req.Epoch == m.epoch || m.missedResponse(req) {
		return m, event.Failure{}
	}
	return nil, failure(event.CodeFencedMemberEpoch,
		"The member has epoch %d, not %d. It must abandon its partitions and rejoin.", m.epoch, req.Epoch)
}

// joiner is sender for a request to join.
func (g *consumerGroup) joiner(req *event.ConsumerHeartbeat) (*consumerMember, event.Failure) {
	m := g.members[req.MemberID]
	static := g.byInstance[req.InstanceID]
	if static == nil || static == m {
		return m, event.Failure{}
	}

	// A classic member does not announce that its process stops, so it can always be replaced.
	replaceable := static.epoch == event.EpochStaticLeave || static.classic()
	if m == nil && replaceable {
		return static, event.Failure{}
	}
	g.group.coordinator.confirmLeader() // G-10
	return nil, failure(event.CodeUnreleasedInstanceID,
		"Instance ID %s belongs to member %s: stop that process, or use another group.instance.id.",
		req.InstanceID, static.MemberID)
}

// missedResponse reports whether req shows that m did not get the response with its current epoch. That is harmless
// if it owns only partitions that are still assigned to it.
func (m *consumerMember) missedResponse(req *event.ConsumerHeartbeat) bool {
	if req.Epoch != m.previousEpoch || req.Epoch >= m.epoch || req.Owned == nil {
		return false
	}
	unassigned := partitions(req.Owned).without(m.assigned.has)
	return len(unassigned) == 0
}

// suspend keeps a static member's partitions for its next process, until the session expires.
func (g *consumerGroup) suspend(m *consumerMember) {
	g.runtime.Cancel(&m.rebalance)
	g.release(m, m.revoking)
	m.epoch = event.EpochStaticLeave
	m.state = memberStable
	m.revoking = nil
	g.writeAssignment(m)
}

// metadataAfter returns the metadata of m, which may be nil, with the changes in req.
func metadataAfter(m *consumerMember, req *event.ConsumerHeartbeat) *memberMetadata {
	next := &memberMetadata{}
	if req.Epoch != event.EpochJoin {
		*next = m.memberMetadata
	}
	next.MemberID = req.MemberID
	next.client = req.Client

	// The sender of this request is not, or is no longer, a classic member.
	next.sessionMs = 0
	next.protocols = nil

	// A client omits the fields that have not changed.
	next.InstanceID = cmp.Or(req.InstanceID, next.InstanceID)
	next.rack = cmp.Or(req.Rack, next.rack)
	next.assignor = cmp.Or(req.Assignor, next.assignor)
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

	image := g.runtime.Image()
	intervalMs := image.GroupConfig(g.group.id, metadata.GroupAssignmentInterval, g.cfg.assignmentIntervalMs)
	rejection := g.assignIfDue(intervalMs)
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

// heartbeatMs returns the members' heartbeat interval. It is below the session timeout, although the two configs can
// be changed separately.
func (g *consumerGroup) heartbeatMs() int32 {
	intervalMs := g.runtime.Image().GroupConfig(g.group.id, metadata.GroupHeartbeatInterval, g.cfg.consumerHeartbeatMs)
	if sessionMs := g.sessionMs(); intervalMs >= sessionMs {
		return sessionMs / 2
	}
	return intervalMs
}
