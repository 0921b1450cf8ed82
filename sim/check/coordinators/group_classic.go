package coordinators

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// This file has the rules for the rebalances of classic groups.

// The defaults of group.max.session.timeout.ms, and the group.min.session.timeout.ms of every run.
const (
	maxSessionMs = 1_800_000
	minSessionMs = 1
)

// rebalance is what the checker knows of the current phase of a classic group.
type rebalance struct {
	delayed bool       // the join phase has the initial delay
	endBy   event.Time // the phase has timed out by then; 0 if that is unknown
	joins   []*pendingJoin
}

// pendingJoin is a JoinGroup whose response the coordinator has not determined yet.
type pendingJoin struct {
	memberID string
	answered *group.View // the state after the step that determined it
}

func sameProtocols(a, b []event.GroupProtocol) bool {
	return slices.EqualFunc(a, b, func(x, y event.GroupProtocol) bool {
		return x.Name == y.Name && bytes.Equal(x.Metadata, y.Metadata)
	})
}

// firstCommon returns the first of protocols that all classic members of v support, or "".
func firstCommon(v *group.View, protocols []event.GroupProtocol) string {
	for _, p := range protocols {
		lacks := func(m group.MemberView) bool {
			return m.Classic &&
				!slices.ContainsFunc(m.Protocols, func(own event.GroupProtocol) bool { return own.Name == p.Name })
		}
		if !slices.ContainsFunc(v.Members, lacks) {
			return p.Name
		}
	}
	return ""
}

// checkJoinFields returns the error for a JoinGroup that is invalid, or does not fit the other members.
func (s *groupStep) checkJoinFields(req *event.JoinGroup) event.Code {
	switch v := s.before; {
	case req.SessionTimeoutMs < minSessionMs || req.SessionTimeoutMs > maxSessionMs:
		return event.CodeInvalidSessionTimeout
	case !isEmpty(v) && (req.ProtocolType != v.ProtocolType || firstCommon(v, req.Protocols) == ""):
		s.cl.Hit("fencing/join-protocol")
		return event.CodeInconsistentGroupProtocol
	}
	return event.CodeNone
}

// onJoin returns the check of the response to a successful JoinGroup. old is the member that it updates or replaces.
func (s *groupStep) onJoin(req *event.JoinGroup, old *group.MemberView) func(event.Body) {
	m := cmp.Or(memberByID(s.after, req.MemberID), memberByInstance(s.after, req.InstanceID))
	for i := 0; m == nil && i < len(s.after.Members); i++ {
		if memberByID(s.before, s.after.Members[i].MemberID) == nil {
			m = &s.after.Members[i]
		}
	}
	if m == nil || s.rejection != event.CodeNone {
		return nil
	}
	if s.after.Type != classicType || s.before.Type == consumerType {
		return func(reply event.Body) { s.checkJoinedIncrementally(req, m, reply.(*event.JoinGroupReply)) }
	}
	join := &pendingJoin{memberID: m.MemberID}
	s.tracked.rebalance.joins = append(s.tracked.rebalance.joins, join)
	return func(reply event.Body) {
		s.checkJoined(req, old, m)
		s.checkJoinReply(req, join, old != nil && old.MemberID != m.MemberID, reply.(*event.JoinGroupReply))
	}
}

// checkJoined checks that req has made old, which may be nil, into m, and has started a rebalance if one is needed.
func (s *groupStep) checkJoined(req *event.JoinGroup, old, m *group.MemberView) {
	rebalances := s.after.State == statePreparing || s.after.Epoch != s.before.Epoch
	unchanged := old != nil && sameProtocols(old.Protocols, req.Protocols)
	switch {
	case unchanged && req.MemberID != "" &&
		(s.before.State == stateCompleting || s.before.State == stateStable && req.MemberID != s.before.Leader):
		if rebalances {
			s.failf(property.GroupAssignment, "member %s only repeats its join, but starts a rebalance", m.MemberID)
		}
		return
	case old != nil && req.MemberID == "" && s.before.State == stateStable: // KIP-345
		revokes := s.awaitsRevocation(old)
		if revokes && !rebalances || !revokes && unchanged && rebalances && isElected(s.after, s.before.Protocol, 1) {
			s.failf(property.GroupAssignment, "static member %s restarts, and a rebalance is %t, but partitions "+
				"that await its revocation are %t", m.InstanceID, rebalances, revokes)
		}
	case !rebalances:
		s.failf(property.GroupAssignment, "the join of member %s starts no rebalance", m.MemberID)
	}
	if !sameProtocols(m.Protocols, req.Protocols) || m.SessionMs != req.SessionTimeoutMs ||
		m.RebalanceMs != req.RebalanceTimeoutMs || slices.Contains(s.after.Pending, m.MemberID) {
		s.failf(property.GroupDescription, "%v succeeds, but the member is stored as %v", *req, *m)
	}
}

// awaitsRevocation reports whether m owned a partition that the group has assigned to no member (KIP-429).
func (s *groupStep) awaitsRevocation(m *group.MemberView) bool {
	if s.before.ProtocolType != consumerType {
		return false
	}
	var assigned []event.PartitionNamed
	for i := range s.before.Members {
		assigned = append(assigned, parseAssignment(s.before.Members[i].Assignment)...)
	}
	for _, t := range parseSubscription(m.Metadata).OwnedPartitions {
		for _, partition := range t.Partitions {
			if !slices.Contains(assigned, event.PartitionNamed{Name: t.Topic, Partition: partition}) {
				return true
			}
		}
	}
	return false
}

// isElected reports whether protocol has at least margin votes more than any other among the members of v.
func isElected(v *group.View, protocol string, margin int) bool {
	votes, most := map[string]int{}, 0
	for i := range v.Members {
		name := firstCommon(v, v.Members[i].Protocols)
		votes[name]++
		if name != protocol {
			most = max(most, votes[name])
		}
	}
	return votes[protocol] > 0 && votes[protocol] >= most+margin
}

// checkJoinReply checks that a member learns its generation, and the leader also the members.
func (s *groupStep) checkJoinReply(req *event.JoinGroup, join *pendingJoin, restarted bool, r *event.JoinGroupReply) {
	v := join.answered
	if v == nil {
		s.failf(property.GroupAssignment, "member %s receives %v during the join phase", join.memberID, *r)
		return
	}
	if v.State != stateCompleting && v.State != stateStable {
		return // Another timer of the same step has started the next rebalance.
	}
	leads, keeps := v.Leader == join.memberID, restarted && v.State == stateStable
	want := event.JoinGroupReply{Leader: v.Leader, SkipAssignment: leads && keeps && req.CanSkipAssignment}
	if leads && keeps && !req.CanSkipAssignment { // The client must not compute an assignment (KIP-814).
		leads = false
		want.Leader = s.before.Leader
	}
	differs := r.MemberID != join.memberID || r.Generation != v.Epoch || r.ProtocolType != v.ProtocolType ||
		r.Protocol != v.Protocol || r.Leader != want.Leader || r.SkipAssignment != want.SkipAssignment ||
		leads && len(r.Members) != len(v.Members) || !leads && len(r.Members) > 0
	for _, listed := range r.Members {
		m := memberByID(v, listed.MemberID)
		differs = differs || m == nil || m.Member != listed.Member || !bytes.Equal(m.Metadata, listed.Metadata)
	}
	if differs {
		s.failf(property.GroupAssignment, "member %s receives %v in generation %d, whose leader is %s and protocol %s",
			join.memberID, *r, v.Epoch, v.Leader, v.Protocol)
	}
}

// checkRebalance checks that each phase of a classic group ends when it should, and applies the step to the phase.
func (s *groupStep) checkRebalance() {
	r := &s.tracked.rebalance
	r.joins = slices.DeleteFunc(r.joins, func(join *pendingJoin) bool {
		if m := memberByID(s.after, join.memberID); m == nil || !m.Joining {
			join.answered = s.after
		}
		return join.answered != nil
	})
	if s.after.Type != classicType {
		return
	}
	continues := s.before.Type == classicType
	if continues && s.before.State == s.after.State && s.before.Epoch == s.after.Epoch {
		s.checkPhaseEnds()
	} else if continues && s.after.State == stateCompleting {
		s.checkGeneration()
	} else if continues && s.tick && s.before.State == stateStable && len(s.before.Members) == len(s.after.Members) {
		s.failf(property.GroupAssignment, "a timer starts a rebalance, although it removes no member")
	}
	s.updatePhase()
	allJoined := !slices.ContainsFunc(s.after.Members, func(m group.MemberView) bool { return !m.Joining })
	if s.after.State == statePreparing && allJoined && len(s.after.Pending) == 0 && !r.delayed {
		s.failf(property.GroupAssignment, "the join phase continues, although no member is left to wait for")
	}
}

// updatePhase applies the step to the bound of the phase's timeout.
func (s *groupStep) updatePhase() {
	r, longest := &s.tracked.rebalance, event.Time(0)
	for _, v := range []*group.View{s.before, s.after} {
		for i := range v.Members {
			longest = max(longest, millis(v.Members[i].RebalanceMs))
		}
	}
	sameGeneration := s.before.Type == classicType && s.before.Epoch == s.after.Epoch
	switch {
	case !sameGeneration || s.after.State == statePreparing && s.before.State != statePreparing:
		r.delayed = s.after.State == statePreparing && isEmpty(s.before)
		r.endBy = s.now + longest + event.Microsecond
	case s.tick && s.after.State == statePreparing && !slices.ContainsFunc(s.after.Members, isJoining):
		r.endBy = s.now + max(longest, event.Second) + max(r.endBy-s.now, 0) // No member can lead yet.
	}
	if r.delayed || s.before.Type != classicType && s.after.State == stateStable {
		r.endBy = 0
	}
}

func isJoining(m group.MemberView) bool { return m.Joining }

// checkPhaseEnds checks that a group does not wait for a JoinGroup or a SyncGroup beyond the rebalance timeout.
func (s *groupStep) checkPhaseEnds() {
	endBy := s.tracked.rebalance.endBy
	if endBy == 0 || endBy >= s.ticked {
		return
	}
	for i := range s.before.Members {
		m := &s.before.Members[i]
		if s.before.State == statePreparing && m.Joining ||
			s.before.State != statePreparing && s.tracked.timers[m.MemberID].synced != m.Epoch {
			s.failf(property.CoordinatorSchedule, "the group still waits for a JoinGroup or SyncGroup at %d ns, after "+
				"the rebalance timeout at %d", s.ticked, endBy)
		}
	}
}

// checkGeneration checks a step that ends the join phase.
func (s *groupStep) checkGeneration() {
	join, _ := s.request.(*event.JoinGroup)
	for i := range s.after.Members {
		m := &s.after.Members[i]
		old := memberByID(s.before, m.MemberID)
		joined := old == nil || old.Joining || join != nil && join.MemberID == m.MemberID
		if !joined && (!s.tick || m.MemberID == s.after.Leader) {
			s.failf(property.GroupAssignment, "the join phase ends without member %s, or makes it the leader",
				m.MemberID)
		}
	}
	if memberByID(s.after, s.after.Leader) == nil || !isElected(s.after, s.after.Protocol, 0) {
		s.failf(property.GroupAssignment, "the generation lacks a leader, or the protocol that most members prefer")
	}
}
