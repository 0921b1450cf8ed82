package group

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// renewWithoutWriting keeps the sender in the group while the coordinator cannot serve its heartbeats.
func (g *incrementalGroup) renewWithoutWriting(req *event.ConsumerHeartbeat) {
	if req.Epoch <= 0 {
		return
	}
	m, rejection := g.sender(req)
	if rejection.Code == event.CodeNone {
		g.renewSession(m)
	}
}

// sender returns the member that req comes from or replaces, or nil for a new member.
func (g *incrementalGroup) sender(req *event.ConsumerHeartbeat) (*consumerMember, event.Failure) {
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
func (g *incrementalGroup) joiner(req *event.ConsumerHeartbeat) (*consumerMember, event.Failure) {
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
	g.group.coordinator.runtime.ConfirmLeader() // G-10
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
	if mutant.Enabled(mutant.GroupLateKeepsRevoked) {
		return true
	}
	return len(unassigned) == 0
}

// suspend keeps a static member's partitions for its next process, until the session expires.
func (g *incrementalGroup) suspend(m *consumerMember) {
	g.runtime.Cancel(&m.rebalance)
	g.protocol.release(m, m.revoking)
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

// heartbeatMs returns the members' heartbeat interval. It is below the session timeout, although the two configs can
// be changed separately.
func (g *incrementalGroup) heartbeatMs() int32 {
	intervalMs := g.configured(g.kind.heartbeat)
	if sessionMs := g.sessionMs(); intervalMs >= sessionMs {
		return sessionMs / 2
	}
	return intervalMs
}

// bumpEpoch marks the targets as out of date. It takes constant time, because all members can expire in one step.
func (g *incrementalGroup) bumpEpoch() {
	g.epoch++
	g.protocol.writeEpoch()
}

// reconcile moves m towards its target, given the partitions that it reports to own (nil if unreported). It returns
// whether the assigned partitions changed.
func (g *incrementalGroup) reconcile(m *consumerMember, owned partitions) bool {
	mayOwnAny := func(set partitions) bool {
		return len(set) > 0 && (owned == nil || slices.ContainsFunc(set, owned.has))
	}
	awaitsRelease := m.state == memberUnreleased && m.epoch == g.assignmentEpoch
	isFree := func(tp event.TP) bool { return g.protocol.isFree(m, tp) }
	blocked := awaitsRelease && !slices.ContainsFunc(m.target, isFree)
	if mutant.Enabled(mutant.GroupIgnoresRelease) {
		blocked = awaitsRelease
	}
	if g.reconciled(m) || blocked || mayOwnAny(m.revoking) {
		return false
	}

	// The member has released everything that it was told to.
	g.protocol.release(m, m.revoking)
	g.runtime.Cancel(&m.rebalance)
	m.previousEpoch = m.epoch

	before := m.assigned
	lost := m.assigned.without(func(tp event.TP) bool { return g.protocol.keeps(m, tp) })
	if mayOwnAny(lost) {
		// It keeps its epoch until it has released these too.
		m.state = memberRevoking
		m.assigned = m.assigned.without(lost.has)
		m.revoking = lost
		m.assigned = g.protocol.replace(m)
		g.startRebalanceTimer(m)
	} else {
		g.protocol.release(m, lost)
		m.epoch = g.assignmentEpoch
		m.revoking = nil
		m.assigned = g.protocol.acquire(m, m.target)
		m.state = memberStable
		if !slices.Equal(m.assigned, m.target) {
			m.state = memberUnreleased
		}
	}

	g.writeAssignment(m)
	return !slices.Equal(before, m.assigned)
}

// assignedRecently reports whether the targets are less than intervalMs old.
func (g *incrementalGroup) assignedRecently(intervalMs int32) bool {
	ageMs := g.runtime.Wall() - g.assignedAt // negative if an earlier coordinator's clock was ahead
	return g.assignedAt != 0 && ageMs >= 0 && ageMs < int64(intervalMs)
}

// storeTargets makes targets[i] the target of members[i], for the current epoch.
func (g *incrementalGroup) storeTargets(members []*consumerMember, targets []partitions) {
	for i, m := range members {
		if !slices.Equal(m.target, targets[i]) {
			m.target = targets[i]
			g.writeTarget(m)
		}
	}
	// The epoch is written last, so that the next coordinator computes a partly written assignment again.
	g.assignmentEpoch = g.epoch
	g.assignedAt = g.runtime.Wall()
	g.writeAssignmentEpoch()
}
