package differential

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(scenario{"consumer groups", 3, consumerGroups}, scenario{"group migration", 4, groupMigration},
		scenario{"random consumer groups", 12, randomConsumerGroups})
}

// consumer is a KIP-848 member of the session's group. It uses the range assignor, whose result is fully specified.
type consumer struct {
	s *session
	kmsg.ConsumerGroupHeartbeatRequest
}

func (s *session) consumer(id string) *consumer {
	return &consumer{s, kmsg.ConsumerGroupHeartbeatRequest{
		Group: s.name, MemberID: id, RebalanceTimeoutMillis: 120_000, SubscribedTopicNames: []string{s.name},
		ServerAssignor: new("range"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}}
}

// heartbeat sends all fields, and so acknowledges the last assignment.
func (c *consumer) heartbeat(label string) { c.send(label, c.ConsumerGroupHeartbeatRequest) }

// keepAlive sends only the member's identity.
func (c *consumer) keepAlive(label string) {
	c.send(label, kmsg.ConsumerGroupHeartbeatRequest{
		Group: c.Group, MemberID: c.MemberID, MemberEpoch: c.MemberEpoch, InstanceID: c.InstanceID,
		RebalanceTimeoutMillis: -1,
	})
}

func (c *consumer) send(label string, request kmsg.ConsumerGroupHeartbeatRequest) {
	r := c.s.do(label, &request).(*kmsg.ConsumerGroupHeartbeatResponse)
	c.MemberEpoch = max(0, r.MemberEpoch)
	if c.MemberEpoch == 0 || r.Assignment != nil {
		c.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	if r.Assignment != nil {
		for _, t := range r.Assignment.Topics {
			c.Topics = append(c.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(t))
		}
	}
}

// at returns a copy of the member with another epoch.
func (c *consumer) at(epoch int32) *consumer {
	other := *c
	other.MemberEpoch = epoch
	return &other
}

func (c *consumer) probe(label string) {
	for _, delta := range []int32{-1, 0, 1} {
		label, epoch := fmt.Sprintf("%s, epoch %+d", label, delta), c.MemberEpoch+delta
		for _, partitions := range [][]int32{{0}, {2}, {0, 2}} {
			c.s.do(fmt.Sprint(label, partitions), c.s.commit(c.MemberID, epoch, partitions...))
		}
		c.s.do(label, with(c.s.offsetFetch(0), func(r *kmsg.OffsetFetchRequest) {
			r.Groups[0].MemberID, r.Groups[0].MemberEpoch = &c.MemberID, epoch
		}))
	}
	c.s.do(label+", no member", c.s.commit("", -1, 1))
	c.s.do(label, c.s.offsetDelete(1))
	c.s.inspect(label)
}

func consumerGroups(s *session) {
	s.create(s.name, 3)
	s.consumer("a").at(1).heartbeat("no group")
	s.consumer("a").at(-1).heartbeat("leave no group")
	with(s.consumer("a"), func(c *consumer) { c.ServerAssignor = new("other") }).heartbeat("unknown assignor")
	with(s.consumer("a"), func(c *consumer) { c.SubscribedTopicNames = nil }).heartbeat("no subscription")
	a, b := s.consumer("a"), s.consumer("b")
	a.heartbeat("first")
	a.keepAlive("idle")
	a.probe("one member")
	s.do("one member", s.deleteGroup())
	b.heartbeat("second")
	a.keepAlive("revoke")
	a.probe("revoking")
	a.heartbeat("revoked")
	b.keepAlive("assigned")
	a.probe("two members")
	a.at(a.MemberEpoch - 1).heartbeat("lost response")
	a.at(a.MemberEpoch + 1).heartbeat("future epoch")
	s.consumer("c").at(1).heartbeat("unknown member")
	b.at(-2).heartbeat("temporary leave of a dynamic member")
	b.at(-1).heartbeat("leave")
	a.heartbeat("alone")
	stays, leaves := s.consumer("a"), s.consumer("b")
	stays.Group, leaves.Group = s.name+"-other", s.name+"-other"
	stays.heartbeat("other group")
	leaves.heartbeat("other group")
	leaves.at(-1).heartbeat("other group")
	s.change("grow", createPartitions(s.name, 4))
	stays.heartbeat("two changes")
	a.heartbeat("grown")
	a.ServerAssignor = new("uniform")
	a.heartbeat("other assignor")
	s.inspect("other assignor")
	s.change("topic", deleteTopic(s.name))
	a.heartbeat("deleted topic")
	a.heartbeat("deleted topic, revoked")
	a.at(-1).heartbeat("last")
	s.inspect("empty")
	s.do("empty", s.deleteGroup())
	static := with(s.consumer("a"), func(c *consumer) { c.Group, c.InstanceID = s.name+"-static", new("a") })
	static.at(0).heartbeat("static join")
	static.at(0).heartbeat("repeated static join")
	idle := with(s.consumer("b"), func(c *consumer) { c.Group, c.SubscribedTopicNames = static.Group, []string{} })
	idle.heartbeat("empty subscription")
	if s.version(kmsg.ConsumerGroupHeartbeat) == 0 {
		s.consumer("").heartbeat("generated ID")
		return
	}
	s.create(s.name+"-x", 1)
	c := s.consumer("c")
	c.SubscribedTopicNames, c.SubscribedTopicRegex = nil, new("(")
	c.heartbeat("invalid expression")
	c.SubscribedTopicRegex = new(s.name + "-.*")
	var assigned *kmsg.ConsumerGroupHeartbeatResponse
	target.Until(s, timeout, "an assignment", func() bool {
		assigned = s.query(&c.ConsumerGroupHeartbeatRequest).(*kmsg.ConsumerGroupHeartbeatResponse)
		return assigned.Assignment != nil && len(assigned.Assignment.Topics) > 0
	})
	s.record("expression", assigned)
}

func groupMigration(s *session) {
	s.create(s.name, 3)
	// The instance IDs fix the order of the members for the range assignor.
	old, modern := s.classicMember("range"), s.consumer("b")
	old.InstanceID, modern.InstanceID = new("a"), new("b")
	old.join("classic")()
	s.do("classic", old.sync(old))
	modern.heartbeat("upgrade")
	s.inspect("upgraded")
	s.do("upgraded", old.heartbeat())
	old.join("upgraded")()
	s.do("upgraded", old.sync())
	modern.heartbeat("mixed")
	old.probe("mixed")
	s.classicMember("other").join("no common protocol")()
	modern.at(-1).heartbeat("downgrade")
	s.inspect("downgraded")
	s.do("downgraded", old.heartbeat())
	old.join("downgraded")()
	s.do("classic", old.leave())
	s.consumer("c").heartbeat("empty classic group")
	s.consumer("c").at(-1).heartbeat("last")
	s.classicMember("range").join("empty consumer group")()
	s.inspect("end")
}

func randomConsumerGroups(s *session) {
	s.pinned[kmsg.ConsumerGroupHeartbeat], s.pinned[kmsg.OffsetCommit], s.pinned[kmsg.OffsetFetch] = 1, 10, 10
	other := s.name + "-x"
	s.create(s.name, 3)
	s.create(other, 2)
	members := []*consumer{s.consumer("a"), s.consumer("b"), s.consumer("c"), s.consumer("d")}
	members[2].InstanceID, members[3].InstanceID = new("static"), new("static")
	for i := range 80 {
		c := pick(s, members...)
		action := pick(s, "heartbeat", "heartbeat", "heartbeat", "keep alive", "lose response", "subscribe", "leave",
			"rejoin", "commit")
		if c.InstanceID != nil && (c.MemberEpoch == 0 || action == "rejoin") {
			c.MemberID = fmt.Sprint("static", i) // a new process; see "repeated static join" in testdata/known.txt
		}
		label := fmt.Sprintf("%d.%02d %s at %d: %s", s.round, i, c.MemberID, c.MemberEpoch, action)
		switch action {
		case "heartbeat":
			c.heartbeat(label)
		case "keep alive":
			c.keepAlive(label)
		case "lose response":
			c.at(c.MemberEpoch).heartbeat(label)
		case "subscribe":
			c.SubscribedTopicNames = pick(s, []string{s.name}, []string{other}, []string{s.name, other},
				[]string{"absent"})
			c.heartbeat(label)
		case "leave":
			c.MemberEpoch = pick[int32](s, -1, -2)
			c.keepAlive(fmt.Sprint(label, " ", c.MemberEpoch))
		case "rejoin":
			c.MemberEpoch, c.Topics = 0, c.Topics[:0]
			c.heartbeat(label)
		case "commit":
			s.do(label, s.commit(c.MemberID, c.MemberEpoch-s.random.Int32N(3), s.random.Int32N(3)))
		}
		s.do(label, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{s.name}})
	}
}
