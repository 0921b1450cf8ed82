package coordinators

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// memberTimers bounds when a member may and must be removed, on the coordinator's monotonic clock.
type memberTimers struct {
	renewed event.Time // the session has started at or after this time
	touched event.Time // and at or before this time
	// In a KIP-848 group, the rebalance timeout does not end before rebalanceEnd. A revocation must end by revokeBy,
	// unless that is 0.
	rebalanceEnd, revokeBy event.Time
	synced                 int32 // the last generation in which a member of a classic group has sent SyncGroup
}

func (s *groupStep) session(v *group.View, m *group.MemberView) event.Time {
	if v.Type == shareType {
		return millis(s.header.ShareSession())
	}
	return millis(cmp.Or(m.SessionMs, s.header.GroupSession()))
}

// updateTimers applies the step to the bounds of the timeouts.
func (s *groupStep) updateTimers() {
	converted := s.before.Type != s.after.Type
	join, _ := s.request.(*event.JoinGroup)
	longestMs := int32(0)
	for i := range s.after.Members {
		m := &s.after.Members[i]
		longestMs = max(longestMs, m.RebalanceMs)
		old, t := counterpart(s.before, m), &memberTimers{}
		if old != nil {
			t = s.tracked.timers[old.MemberID]
		}
		s.tracked.timers[m.MemberID] = t

		if old == nil || old.MemberID != m.MemberID || isWaiting(old) || converted {
			t.renewed = s.now
			t.touched = s.now
		}
		revokes := len(m.Revoking) > 0 && (old == nil || !slices.Equal(old.Revoking, m.Revoking))
		if end := s.now + millis(m.RebalanceMs); old == nil || converted || revokes {
			t.rebalanceEnd = end
			t.revokeBy = end
		} else if join != nil && s.rejection == event.CodeNone {
			t.rebalanceEnd = min(t.rebalanceEnd, end)
		}
		if m.Classic || len(m.Revoking) == 0 {
			t.revokeBy = 0
		}
		if converted {
			t.synced = 0
		}
	}
	joinPhaseBegins := s.after.State == statePreparing && s.before.State != statePreparing
	if converted || joinPhaseBegins || s.before.Epoch != s.after.Epoch {
		s.tracked.phaseEnd = s.now + millis(longestMs)
	}
}

// checkDepartures checks that each member that is gone has left, has been replaced or has timed out.
func (s *groupStep) checkDepartures() {
	for i := range s.before.Members {
		m := &s.before.Members[i]
		s.cl.Count(property.MemberLifetime)
		if memberByID(s.after, m.MemberID) == nil && !s.isRemovedByRequest(m) && (!s.tick || !s.mayTimeOut(m)) {
			s.failf(property.MemberLifetime, "%s removes member %s at %d ns, with the timeouts %v and a phase "+
				"that ends at %d", s.cause(), m.MemberID, s.now, *s.tracked.timers[m.MemberID], s.tracked.phaseEnd)
		}
	}
}

func (s *groupStep) isRemovedByRequest(m *group.MemberView) bool {
	switch req := s.request.(type) {
	case *event.LeaveGroup:
		return slices.ContainsFunc(req.Members, func(id event.Member) bool {
			leaver, _ := s.leaver(id)
			return leaver == m
		})
	case *event.JoinGroup:
		return req.MemberID == "" && memberByInstance(s.before, req.InstanceID) == m
	case *event.ConsumerHeartbeat:
		return req.Epoch == event.EpochLeave && req.MemberID == m.MemberID ||
			req.Epoch == event.EpochJoin && memberByInstance(s.before, req.InstanceID) == m
	case *event.ShareHeartbeat:
		return req.Epoch == event.EpochLeave && req.MemberID == m.MemberID
	}
	return false
}

// mayTimeOut reports whether the session or the rebalance timeout of m may have ended.
func (s *groupStep) mayTimeOut(m *group.MemberView) bool {
	switch t := s.tracked.timers[m.MemberID]; {
	case !isWaiting(m) && s.now >= t.renewed+s.session(s.before, m):
		s.cl.Hit("lifetime/session")
	case isIncremental(s.before) && (m.Classic || len(m.Revoking) > 0) && s.now >= t.rebalanceEnd:
		s.cl.Hit("lifetime/revocation")
	case s.before.Type != classicType || s.now < s.tracked.phaseEnd:
		return false
	case s.before.State == statePreparing && !m.Joining && m.InstanceID == "":
		s.cl.Hit("lifetime/join-phase")
	case s.before.State != statePreparing && t.synced != m.Epoch:
		s.cl.Hit("lifetime/sync-phase")
	default:
		return false
	}
	return true
}

// checkOverdue checks that no member has outlived its session, or its time to release partitions.
func (s *groupStep) checkOverdue() {
	for i := range s.after.Members {
		m := &s.after.Members[i]
		old := memberByID(s.before, m.MemberID)
		if old == nil || isWaiting(old) || isWaiting(m) || s.before.Type != s.after.Type {
			continue
		}
		t := s.tracked.timers[m.MemberID]
		s.cl.Count(property.CoordinatorSchedule)
		deadline, name := t.touched+s.session(s.after, m), "session"
		if t.revokeBy != 0 && t.revokeBy < deadline {
			deadline, name = t.revokeBy, "time to revoke partitions"
		}
		if deadline < s.ticked {
			s.failf(property.CoordinatorSchedule, "member %s remains at %d ns, but its %s ended at %d ns", m.MemberID,
				s.ticked, name, deadline)
		}
	}
}

// checkConversion checks that a change between the classic and the KIP-848 type reuses no generation or epoch (G-17).
func (s *groupStep) checkConversion() {
	upgrades := s.before.Type == classicType && s.after.Type == consumerType
	downgrades := s.before.Type == consumerType && s.after.Type == classicType
	if upgrades && s.after.Epoch < s.before.Epoch || downgrades && s.after.Epoch < s.before.AssignmentEpoch {
		s.failf(property.GroupAssignment, "the conversion goes back to generation or epoch %d", s.after.Epoch)
	}
}

func (s *groupStep) checkAssignments() {
	switch {
	case s.before.Type == classicType && s.after.Type == classicType:
		s.checkClassicAssignments()
	case s.after.Type == consumerType:
		s.checkOwners()
	case s.after.Type == streamsType:
		s.checkOwners()
		s.checkProcesses()
	}
}

// checkClassicAssignments checks that only the leader assigns, once per generation, and that the generation changes
// whenever a join phase ends.
func (s *groupStep) checkClassicAssignments() {
	req, isSync := s.request.(*event.SyncGroup)
	assigns := isSync && req.MemberID == s.before.Leader && s.before.State == stateCompleting
	for i := range s.after.Members {
		s.cl.Count(property.GroupAssignment)
		m, want := &s.after.Members[i], []byte(nil)
		if old := counterpart(s.before, m); old != nil && !assigns {
			want = old.Assignment
		}
		for j := 0; assigns && j < len(req.Assignments); j++ {
			if req.Assignments[j].MemberID == m.MemberID {
				want = req.Assignments[j].Assignment
			}
		}
		if s.after.State == stateStable && !bytes.Equal(m.Assignment, want) {
			s.failf(property.GroupAssignment, "member %s should have the assignment %v", m.MemberID, want)
		}
	}

	joinPhaseEnds := s.before.State == statePreparing && s.after.State != statePreparing
	staysStable := s.after.State == stateStable && s.before.State == stateStable
	switch {
	case s.after.Epoch < s.before.Epoch, joinPhaseEnds && s.after.Epoch == s.before.Epoch:
		s.failf(property.GroupAssignment, "the generation does not increase")
	case s.after.State == stateStable && !staysStable && !assigns:
		s.failf(property.GroupAssignment, "the group becomes stable without an assignment from its leader")
	case staysStable && len(s.before.Members) != len(s.after.Members):
		s.failf(property.GroupAssignment, "the members change without a rebalance")
	case s.after.State == stateEmpty && s.before.State != stateEmpty &&
		s.after.StateChangedAt != s.date:
		s.failf(property.OffsetLifetime, "the group becomes empty at %d, and records another time", s.date)
	}
}

// checkOwners checks that a partition or an active task has one owner, who keeps it until it has released it.
func (s *groupStep) checkOwners() {
	var owned []event.TP
	for i := range s.after.Members {
		m := &s.after.Members[i]
		old := counterpart(s.before, m)
		for _, tp := range slices.Concat(m.Assigned, m.Revoking) {
			if isStandby(s.after, tp) {
				continue
			}
			s.cl.Count(property.GroupAssignment)
			if slices.Contains(owned, tp) {
				s.failf(property.GroupAssignment, "%s has two owners", tp)
			}
			owned = append(owned, tp)

			since, known := m.Since[tp]
			kept := old != nil && holds(old, tp) && since == old.Since[tp]
			acquired := (old == nil || !slices.Contains(old.Assigned, tp)) && since == m.Epoch
			if isIncremental(s.before) && (!known || !kept && !acquired) {
				s.failf(property.GroupAssignment, "member %s does not hold %s since epoch %d", m.MemberID, tp, since)
			}
		}
		if old == nil || !isIncremental(s.before) {
			continue
		}
		for _, tp := range slices.Concat(old.Assigned, old.Revoking) {
			if !holds(m, tp) && !s.isPromoted(m, tp) && !s.releases(m, tp) {
				s.failf(property.GroupAssignment, "member %s loses %s, which it has not released", m.MemberID, tp)
			}
		}
		if len(m.Revoking) > 0 && m.Epoch != old.Epoch {
			s.failf(property.GroupAssignment, "member %s gets a new epoch while it revokes partitions", m.MemberID)
		}
	}
}

// releases reports whether the request of the step shows that m does not consume tp.
func (s *groupStep) releases(m *group.MemberView, tp event.TP) bool {
	switch req := s.request.(type) {
	case *event.ConsumerHeartbeat:
		return req.MemberID == m.MemberID &&
			(req.Epoch == event.EpochStaticLeave || req.Owned != nil && !slices.Contains(req.Owned, tp))
	case *event.JoinGroup:
		t := s.image.Topic(tp.Topic)
		for _, owned := range parseSubscription(req.Protocols[0].Metadata).OwnedPartitions {
			if t != nil && owned.Topic == t.Name && slices.Contains(owned.Partitions, tp.Partition) {
				return false
			}
		}
		return m.Classic
	}
	return false
}

// checkSize checks that no member joins a group that is full.
func (s *groupStep) checkSize() {
	n, limit := len(s.after.Members), s.header.MaxMembers()
	if s.after.Type != streamsType && n > len(s.before.Members) && n > limit {
		s.failf(property.GroupFencing, "the group has %d members, but at most %d are allowed", n, limit)
	}
}
