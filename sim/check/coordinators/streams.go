package coordinators

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/coordinator/streams"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// A streams group follows the rules of a KIP-848 group, with tasks in place of partitions. This file has the others.

// isIncremental reports whether v is a KIP-848 group or a streams group.
func isIncremental(v *group.View) bool { return v.Type == consumerType || v.Type == streamsType }

// isStandby reports whether an element of an assignment in v is a standby task.
func isStandby(v *group.View, tp event.TP) bool {
	return v.Type == streamsType && streams.RoleOf(tp) == streams.Standby
}

// streamsSender is the rule for StreamsGroupHeartbeat (KIP-1071).
func (s *groupStep) streamsSender(req *event.ConsumerHeartbeat) (*group.MemberView, event.Code) {
	joining := req.Epoch == event.EpochJoin
	switch {
	case s.before.Type == streamsType:
		return s.incrementalSender(req)
	case joining && isEmpty(s.before) && (s.before.Type == "" || s.before.Type == classicType):
		return nil, event.CodeNone
	}
	return nil, event.CodeGroupIDNotFound
}

// checkTasksSent checks that a member learns its epoch and its tasks whenever it may not know them.
func (s *groupStep) checkTasksSent(req *event.ConsumerHeartbeat, reply *event.StreamsHeartbeatReply) {
	if req.Epoch < 0 {
		return
	}
	m := memberByID(s.after, req.MemberID)
	old := memberByID(s.before, req.MemberID)
	believed := req.Owned
	if reply.Assigned != nil {
		believed = streams.Flatten(reply.Assigned)
	} else if believed == nil && old != nil {
		believed = old.Assigned
	}
	if m == nil || reply.Epoch != m.Epoch || !slices.Equal(believed, m.Assigned) {
		s.failf(property.GroupAssignment, "member %s receives %v", req.MemberID, *reply)
	}
}

// checkProcesses checks that no two members of a process have the same task, in any roles.
func (s *groupStep) checkProcesses() {
	for i := range s.after.Members {
		m := &s.after.Members[i]
		for _, task := range slices.Concat(m.Assigned, m.Revoking) {
			for j := range i {
				other := &s.after.Members[j]
				hasTask := holds(other, streams.As(streams.Active, task)) ||
					holds(other, streams.As(streams.Standby, task))
				if other.Process == m.Process && hasTask {
					s.failf(property.GroupAssignment, "members %s and %s of process %s both have task %s_%d",
						m.MemberID, other.MemberID, m.Process, s.after.Topology.Subtopology(task).ID, task.Partition)
				}
			}
		}
	}
}

// isPromoted reports whether tp is a standby task that has become an active task of m.
func (s *groupStep) isPromoted(m *group.MemberView, tp event.TP) bool {
	if !isStandby(s.after, tp) || !holds(m, streams.As(streams.Active, tp)) {
		return false
	}
	s.cl.Hit("streams/standby-promoted")
	return true
}

// consumerOf returns the element of an assignment that lets its owner consume a partition.
func (s *groupStep) consumerOf(topic string, tp event.TP) event.TP {
	if s.before.Type != streamsType {
		return tp
	}
	for _, subtopology := range s.before.Topology.Subtopologies {
		if slices.Contains(subtopology.Inputs(), topic) {
			return event.TP{Topic: streams.Key(subtopology.ID, streams.Active), Partition: tp.Partition}
		}
	}
	return event.TP{}
}

func (s *groupStep) checkStreamsDescription(reply event.Body) {
	r, v := reply.(*event.DescribeStreamsGroupReply), s.after
	differs := r.State != v.State || r.Epoch != v.Epoch || r.AssignmentEpoch != v.AssignmentEpoch ||
		len(r.Members) != len(v.Members) || !slices.Equal(r.Topology.Topics(), v.Topology.Topics())
	for i := range r.Members {
		got := &r.Members[i]
		m := memberByID(v, got.MemberID)
		differs = differs || m == nil || m.Member != got.Member || m.Epoch != got.Epoch || m.Process != got.ProcessID ||
			!slices.Equal(streams.Flatten(&got.Assigned), m.Assigned) ||
			!slices.Equal(streams.Flatten(&got.Target), m.Target)
	}
	if differs {
		s.failf(property.GroupDescription, "%s returns %v", s.cause(), *r)
	}
}
