package coordinators

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
)

// This file has the rules by which the coordinator of a KIP-848 group or a share group assigns partitions.

// reportf is failf for a rule that relates several records of a group. If compaction has removed a record for a later
// one that is then lost, those that remain need not fit together.
func (s *groupStep) reportf(name property.Name, format string, args ...any) {
	text := pretty.Sprintf("group %q: %s; %s", s.id, pretty.Sprintf(format, args...), s.summary())
	s.cl.Report(name, text, ledger.MetadataLoss(), s.cl.Ledger().Partition(s.partition.runtime.TP()).Loss())
}

// flatten returns the partitions of an assignment, sorted.
func flatten(assignment []event.TopicPartitions) (list []event.TP) {
	for _, t := range assignment {
		for _, partition := range t.Partitions {
			list = append(list, event.TP{Topic: t.ID, Partition: partition})
		}
	}
	slices.SortFunc(list, event.TP.Compare)
	return list
}

// checkHeartbeat checks the effect and the response of a successful heartbeat in a KIP-848 group or a share group. old
// is the member that it comes from or replaces, or nil.
func (s *groupStep) checkHeartbeat(
	req *event.ConsumerHeartbeat, old *group.MemberView, r *event.ConsumerHeartbeatReply,
) {
	m := memberByID(s.after, r.MemberID)
	if req.Epoch < 0 {
		if stays := req.Epoch == event.EpochStaticLeave; stays != (m != nil) || stays && m.Epoch != req.Epoch {
			s.failf(property.MemberLifetime, "member %s sends epoch %d, without its effect", req.MemberID, req.Epoch)
		}
		return
	}
	if m == nil || !isStored(req, old, m) {
		s.failf(property.GroupDescription, "%v succeeds, but the member is not stored with these fields", *req)
		return
	}

	// A client sends its subscription and its partitions again after an error, when it may have missed a response.
	needed := req.Topics != nil && req.Epoch != m.Epoch
	if s.after.Type == consumerType {
		needed = (req.Topics != nil || req.HasRegex) && req.Owned != nil && req.RebalanceTimeoutMs != -1
		needed = needed || old != nil && s.before.Type == consumerType && !slices.Equal(old.Assigned, m.Assigned)
		s.cl.Count(property.AssignmentPolicy)
		s.checkReconciled(old, m, req.Owned)
	} else {
		needed = needed || req.Epoch != m.Epoch
	}
	sent := r.Assignment != nil
	if r.Epoch != m.Epoch || needed && !sent || sent && !slices.Equal(flatten(r.Assignment), m.Assigned) {
		s.failf(property.GroupAssignment, "member %s receives %v, but has epoch %d and the partitions %v", m.MemberID,
			*r, m.Epoch, m.Assigned)
	}
	s.checkCoverage()
}

// isStored reports whether m has the fields of req, and those of old that req omits.
func isStored(req *event.ConsumerHeartbeat, old, m *group.MemberView) bool {
	var want group.MemberView
	if old != nil && req.Epoch != event.EpochJoin {
		want = *old
	}
	if req.Topics != nil {
		want.Topics = req.Topics
	}
	if req.HasRegex {
		want.Regex = req.Regex
	}
	if req.RebalanceTimeoutMs != -1 {
		want.RebalanceMs = req.RebalanceTimeoutMs
	}
	return slices.Equal(m.Topics, want.Topics) && m.Regex == want.Regex && m.RebalanceMs == want.RebalanceMs &&
		m.Assignor == cmp.Or(req.Assignor, want.Assignor) && m.InstanceID == cmp.Or(req.InstanceID, want.InstanceID) &&
		!m.Classic
}

// checkJoinedIncrementally checks a successful JoinGroup of m in a KIP-848 group.
func (s *groupStep) checkJoinedIncrementally(req *event.JoinGroup, m *group.MemberView, r *event.JoinGroupReply) {
	if s.after.Type != consumerType {
		return // The step has converted the group.
	}
	if r.MemberID != m.MemberID || r.Generation != m.Epoch || !sameProtocols(m.Protocols, req.Protocols) ||
		m.SessionMs != req.SessionTimeoutMs || m.RebalanceMs != req.RebalanceTimeoutMs {
		s.failf(property.GroupDescription, "%v returns %v, and the member is stored as %v", *req, *r, *m)
	}
	s.checkCoverage()
}

// mustRejoin reports whether a JoinGroup would bring a classic member of a KIP-848 group closer to its target.
func mustRejoin(v *group.View, m *group.MemberView) bool {
	return m.Epoch != v.Epoch || len(m.Revoking) > 0 ||
		!slices.Equal(m.Assigned, m.Target) && slices.Equal(available(v, m), m.Target)
}

// available returns the partitions of the target of m that no other member holds.
func available(v *group.View, m *group.MemberView) []event.TP {
	return slices.DeleteFunc(slices.Clone(m.Target), func(tp event.TP) bool {
		return slices.ContainsFunc(v.Members,
			func(other group.MemberView) bool { return other.MemberID != m.MemberID && holds(&other, tp) })
	})
}

// checkReconciled checks that a heartbeat takes a member as far towards its target as the partitions allow that it
// reports to own.
func (s *groupStep) checkReconciled(old, m *group.MemberView, owned []event.TP) {
	if len(m.Revoking) == 0 {
		if m.Epoch != s.after.AssignmentEpoch || !slices.Equal(m.Assigned, available(s.after, m)) {
			s.reportf(property.AssignmentPolicy, "member %s revokes nothing, but lacks the assignment epoch or the "+
				"free partitions of its target %v", m.MemberID, m.Target)
		}
		return
	}
	released := owned != nil && !slices.ContainsFunc(m.Revoking, func(tp event.TP) bool {
		return slices.Contains(owned, tp)
	})
	needless := old != nil && s.before.Type == consumerType && !slices.Equal(old.Revoking, m.Revoking) &&
		slices.ContainsFunc(m.Revoking, func(tp event.TP) bool { return slices.Contains(m.Target, tp) })
	if released || needless {
		s.reportf(property.AssignmentPolicy, "member %s revokes %v, although it owns %v and its target is %v",
			m.MemberID, m.Revoking, owned, m.Target)
	}
}

// checkEpochs checks that each change of the members or their subscriptions starts a group epoch, and that a member
// can still use the epoch before its latest.
func (s *groupStep) checkEpochs() {
	if s.before.Type != s.after.Type || s.after.Type == classicType {
		return
	}
	changed := len(s.before.Members) != len(s.after.Members)
	for i := range s.after.Members {
		m := &s.after.Members[i]
		old := counterpart(s.before, m)
		changed = changed || old == nil || !slices.Equal(old.Topics, m.Topics) || old.Regex != m.Regex ||
			old.Assignor != m.Assignor || s.after.Type == shareType && !slices.Equal(old.Assigned, m.Assigned)
		if isIncremental(s.after) && old != nil && m.Epoch > old.Epoch && m.PreviousEpoch != old.Epoch {
			s.failf(property.GroupFencing, "member %s leaves epoch %d, but its previous epoch is %d", m.MemberID,
				old.Epoch, m.PreviousEpoch)
		}
	}
	if s.after.Epoch < s.before.Epoch || changed && s.after.Epoch == s.before.Epoch {
		s.failf(property.GroupAssignment, "the group epoch does not increase")
	}
}

// subscription is a topic with the indexes of its subscribers.
type subscription struct {
	topic   *metadata.Topic
	members []int
}

// subscriptions returns the topics that have subscribers. known is false if that depends on ACLs.
func (s *groupStep) subscriptions() (list []subscription, known bool) {
	for t := range s.image.Topics() {
		var members []int
		for i := range s.after.Members {
			m := &s.after.Members[i]
			if m.Regex != "" && s.header.ACLs {
				return nil, false
			}
			if slices.Contains(m.Topics, t.Name) || m.Regex != "" && s.matches(m.Regex, t.Name) {
				members = append(members, i)
			}
		}
		if len(members) > 0 {
			list = append(list, subscription{t, members})
		}
	}
	return list, true
}

// matches reports whether the whole of name matches expr, which the coordinator has accepted.
func (c *checker) matches(expr, name string) bool {
	if c.patterns[expr] == nil {
		c.patterns[expr] = regexp.MustCompile("^(?:" + expr + ")$")
	}
	return c.patterns[expr].MatchString(name)
}

// share returns how many partitions of a topic the coordinator has chosen for a member.
func (s *groupStep) share(member int, t *metadata.Topic) (count int) {
	m := &s.after.Members[member]
	chosen := m.Target
	if s.after.Type == shareType {
		chosen = m.Assigned
	}
	for _, tp := range chosen {
		if tp.Topic == t.ID {
			count++
		}
	}
	return count
}

// checkCoverage checks the assignment after a request that must bring it up to date with the topics.
func (s *groupStep) checkCoverage() {
	if s.after.Type == consumerType && s.after.Epoch != s.after.AssignmentEpoch {
		return // The assignment interval delays it.
	}
	subscriptions, known := s.subscriptions()
	for _, sub := range subscriptions {
		total, idle := 0, false
		for _, member := range sub.members {
			count := s.share(member, sub.topic)
			total += count
			idle = idle || count == 0
		}
		if total < int(sub.topic.Count()) || idle && s.after.Type == shareType {
			s.reportf(property.GroupAssignment, "the %d subscribers of topic %s have %d of its %d partitions, and "+
				"one has none: %t", len(sub.members), sub.topic.Name, total, sub.topic.Count(), idle)
		}
	}
	if known && s.before.Type == consumerType && s.before.AssignmentEpoch != s.after.AssignmentEpoch {
		s.checkBalance(subscriptions)
	}
}

// checkBalance checks the result of the assignor that most members request.
func (s *groupStep) checkBalance(subscriptions []subscription) {
	lead := 0
	for i := range s.after.Members {
		lead += map[string]int{"range": 1, "uniform": -1}[s.after.Members[i].Assignor]
	}
	byRange, homogeneous := lead > 0, true
	for _, sub := range subscriptions {
		homogeneous = homogeneous && len(sub.members) == len(s.after.Members)
		load := func(member int) int {
			if byRange {
				return s.share(member, sub.topic)
			}
			return len(s.after.Members[member].Target)
		}
		for _, from := range sub.members {
			for _, to := range sub.members {
				if s.share(from, sub.topic) > 0 && load(from) > load(to)+1 {
					s.failf(property.AssignmentPolicy, "member %s should pass a partition of %s to member %s",
						s.after.Members[from].MemberID, sub.topic.Name, s.after.Members[to].MemberID)
				}
			}
		}
	}
	if homogeneous && !byRange {
		s.checkSticky()
	}
}

// checkSticky checks that no member gives up a partition only to get another.
func (s *groupStep) checkSticky() {
	for i := range s.after.Members {
		m := &s.after.Members[i]
		old := counterpart(s.before, m)
		if old == nil {
			continue
		}
		gains := slices.ContainsFunc(m.Target, func(tp event.TP) bool { return !slices.Contains(old.Target, tp) })
		passesOn := slices.ContainsFunc(s.after.Members, func(other group.MemberView) bool {
			return other.MemberID != m.MemberID &&
				slices.ContainsFunc(other.Target, func(tp event.TP) bool { return slices.Contains(old.Target, tp) })
		})
		if gains && passesOn {
			s.reportf(property.AssignmentPolicy, "member %s exchanges partitions without need", m.MemberID)
		}
	}
}
