package differential

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(scenario{"classic groups", 10, classicGroups}, scenario{"static members", 5, staticMembers},
		scenario{"classic timeouts", 2, classicTimeouts})
}

// classicMember builds the requests of a member of the session's group.
type classicMember struct {
	s *session
	kmsg.JoinGroupRequest
	generation int32
}

func (s *session) classicMember(protocols ...string) *classicMember {
	m := &classicMember{s: s, JoinGroupRequest: kmsg.JoinGroupRequest{
		Group: s.name, ProtocolType: "consumer", SessionTimeoutMillis: 120_000, RebalanceTimeoutMillis: 120_000,
	}}
	subscription := kmsg.ConsumerMemberMetadata{Version: 3, Topics: []string{s.name}, Generation: -1}
	for _, name := range protocols {
		m.Protocols = append(m.Protocols, kmsg.JoinGroupRequestProtocol{
			Name: name, Metadata: subscription.AppendTo(nil),
		})
	}
	return m
}

// join gets a member ID if needed and starts to join. The returned function waits for the response.
func (m *classicMember) join(label string) func() {
	if m.MemberID == "" && m.InstanceID == nil && m.s.version(kmsg.JoinGroup) >= 4 {
		r := m.s.do(label+", no ID", &m.JoinGroupRequest).(*kmsg.JoinGroupResponse)
		m.MemberID = r.MemberID
		if r.ErrorCode != kerr.MemberIDRequired.Code {
			return func() {}
		}
	}
	wait := m.s.begin(label, &m.JoinGroupRequest)
	return func() {
		if r := wait().(*kmsg.JoinGroupResponse); r.ErrorCode == 0 {
			m.MemberID, m.generation = r.MemberID, r.Generation
		}
	}
}

// sync assigns partition i to members[i].
func (m *classicMember) sync(members ...*classicMember) *kmsg.SyncGroupRequest {
	r := &kmsg.SyncGroupRequest{
		Group: m.Group, Generation: m.generation, MemberID: m.MemberID, InstanceID: m.InstanceID,
		ProtocolType: &m.ProtocolType, Protocol: new("range"),
	}
	for i, member := range members {
		a := kmsg.ConsumerMemberAssignment{
			Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.s.name, Partitions: []int32{int32(i)}}},
		}
		r.GroupAssignment = append(r.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: a.AppendTo(nil)})
	}
	return r
}

func (m *classicMember) heartbeat() *kmsg.HeartbeatRequest {
	return &kmsg.HeartbeatRequest{
		Group: m.Group, Generation: m.generation, MemberID: m.MemberID, InstanceID: m.InstanceID,
	}
}

func (m *classicMember) leave() *kmsg.LeaveGroupRequest {
	return &kmsg.LeaveGroupRequest{
		Group: m.Group, MemberID: m.MemberID,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.MemberID, InstanceID: m.InstanceID}},
	}
}

// probe sends a heartbeat and a commit as the member, with a wrong generation, and with a wrong member ID.
func (m *classicMember) probe(label string) {
	stale, unknown := *m, *m
	stale.generation--
	unknown.MemberID = "unknown"
	for i, v := range []*classicMember{m, &stale, &unknown} {
		label := label + []string{"", ", old generation", ", unknown member"}[i]
		m.s.do(label, v.heartbeat())
		m.s.do(label, with(m.s.commit(v.MemberID, v.generation, 0), func(r *kmsg.OffsetCommitRequest) {
			r.InstanceID = v.InstanceID
		}))
		if v != m {
			m.s.do(label, v.sync())
		}
	}
	m.s.do(label+", unknown member", &unknown.JoinGroupRequest)
	m.s.do(label+", unknown member", unknown.leave())
	m.s.do(label+", no member", m.s.commit("", -1, 1))
	m.s.do(label, m.s.offsetDelete(1))
	m.s.inspect(label)
}

func (s *session) awaitGroupState(state string) {
	s.Helper()
	target.Until(s, timeout, "the group to be "+state, func() bool {
		r := s.query(&kmsg.DescribeGroupsRequest{Groups: []string{s.name}})
		return r.(*kmsg.DescribeGroupsResponse).Groups[0].State == state
	})
}

func classicGroups(s *session) {
	s.create(s.name, 2)
	a, b := s.classicMember("range", "sticky"), s.classicMember("other", "range")
	with(s.classicMember("range"), func(m *classicMember) { m.MemberID, m.generation = "a", 2 }).probe("no group")
	with(s.classicMember("range"), func(m *classicMember) { m.SessionTimeoutMillis = 1 }).join("short session")()
	with(s.classicMember("range"), func(m *classicMember) { m.Group = "" }).join("empty group ID")()
	s.classicMember().join("no protocols")()
	a.join("first")()
	a.probe("completing")
	a.join("retry")()
	s.do("first", a.sync(a))
	s.do("retry", a.sync())
	s.do("wrong protocol", with(a.sync(), func(r *kmsg.SyncGroupRequest) { r.Protocol = new("sticky") }))
	a.probe("stable")
	s.do("stable", s.deleteGroup())
	s.classicMember("other").join("no common protocol")()
	with(s.classicMember("range"), func(m *classicMember) { m.ProtocolType = "connect" }).join("other type")()

	joined := b.join("second")
	s.awaitGroupState("PreparingRebalance")
	a.probe("preparing")
	s.do("preparing", a.sync())
	a.join("leader")()
	joined()
	synced := s.begin("follower without an assignment", b.sync())
	s.do("leader", a.sync(a))
	synced()
	b.join("unchanged follower")()
	b.probe("two members")
	s.do("leader", a.leave())
	b.join("new leader")()
	s.do("last", b.leave())
	b.probe("empty")

	worker := with(s.classicMember("range"), func(m *classicMember) { m.ProtocolType = "connect" })
	worker.join("connect")()
	s.do("connect", worker.sync(worker))
	worker.probe("connect")
	s.consumer("a").heartbeat("connect")
	s.do("connect", worker.leave())
	s.do("empty", s.deleteGroup())
}

func staticMembers(s *session) {
	s.pinned[kmsg.LeaveGroup] = max(3, s.version(kmsg.LeaveGroup))
	s.create(s.name, 2)
	static := func(id string) *classicMember {
		return with(s.classicMember("range"), func(m *classicMember) { m.InstanceID = &id })
	}
	a, b := static("a"), static("b")
	a.join("first")()
	s.do("first", a.sync(a))
	joined := b.join("second")
	s.awaitGroupState("PreparingRebalance")
	a.join("leader")()
	joined()
	s.do("leader", a.sync(a, b))
	s.do("follower", b.sync())
	for _, old := range []*classicMember{b, a} {
		id := *old.InstanceID
		restarted := static(id)
		restarted.join("restart " + id)()
		s.do("restart "+id, restarted.sync())
		old.probe("fenced " + id)
		*old = *restarted
	}
	s.do("unknown instance", static("c").leave())
	s.do("by instance ID", static("a").leave())
	a.probe("removed")
	static("b").join("restart while preparing")()
	static("b").join("restart while completing")()
	s.inspect("end")
}

func classicTimeouts(s *session) {
	a, b := s.classicMember("range"), s.classicMember("range")
	a.RebalanceTimeoutMillis, b.SessionTimeoutMillis = 500, 500
	a.join("never syncs")()
	s.awaitGroupState("Empty")
	s.do("too late", a.sync(a))
	b.InstanceID = new("b")
	b.join("no heartbeats")()
	s.awaitGroupState("Empty")
	s.do("too late", b.heartbeat())
	s.inspect("end")
}
