package differential

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(scenario{"streams groups", 2, streamsGroups}, scenario{"streams topologies", 1, streamsTopologies},
		scenario{"streams members", 2, streamsMembers})
}

type (
	subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartition = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// thread is a member of the session's streams group.
type thread struct {
	s *session
	kmsg.StreamsGroupHeartbeatRequest
	topology []subtopology
}

// thread returns a member with a process of its own. By default it has a repartition topic and a store.
func (s *session) thread(id string, topology ...subtopology) *thread {
	if topology == nil {
		topology = []subtopology{
			{SubtopologyID: "0", SourceTopics: []string{s.name}, RepartitionSinkTopics: []string{s.name + "-r"}},
			{
				SubtopologyID:           "1",
				RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: s.name + "-r", ReplicationFactor: -1}},
				StateChangelogTopics: []kmsg.TopicInfo{{
					Topic: s.name + "-c", Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}},
				}},
			},
		}
	}
	t := &thread{s: s, topology: topology}
	t.Group, t.MemberID, t.ProcessID, t.RebalanceTimeoutMillis = s.name, id, new(id), 120_000
	t.EndpointInformationEpoch = -1
	t.own(nil, nil)
	return t
}

func (t *thread) own(active, standby []kmsg.TaskIDs) {
	t.ActiveTasks = append([]kmsg.TaskIDs{}, active...)
	t.StandbyTasks = append([]kmsg.TaskIDs{}, standby...)
	t.WarmupTasks = []kmsg.TaskIDs{}
}

// request returns a heartbeat with all fields, which acknowledges the last assignment.
func (t *thread) request() *kmsg.StreamsGroupHeartbeatRequest {
	r := t.StreamsGroupHeartbeatRequest
	if r.MemberEpoch == 0 {
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: t.topology}
		r.ActiveTasks, r.StandbyTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	}
	return &r
}

func (t *thread) heartbeat(label string) { t.send(label, t.request()) }

func (t *thread) keepAlive(label string) {
	t.send(label, &kmsg.StreamsGroupHeartbeatRequest{
		Group: t.Group, MemberID: t.MemberID, MemberEpoch: t.MemberEpoch, InstanceID: t.InstanceID,
		EndpointInformationEpoch: t.EndpointInformationEpoch, RebalanceTimeoutMillis: -1,
	})
}

func (t *thread) send(label string, request *kmsg.StreamsGroupHeartbeatRequest) {
	r := t.s.send(request, t.s.version(kmsg.StreamsGroupHeartbeat))().(*kmsg.StreamsGroupHeartbeatResponse)
	t.MemberEpoch, t.EndpointInformationEpoch = max(0, r.MemberEpoch), r.EndpointInformationEpoch
	if r.ActiveTasks != nil {
		t.own(r.ActiveTasks, r.StandbyTasks)
	}
	// The normalized form of a list does not show whether it is null, which matters here.
	t.s.record(label, r)
	t.s.steps[len(t.s.steps)-1].response.(tree)[".Lists"] = fmt.Sprintf("tasks %t, endpoints %t",
		r.ActiveTasks != nil, r.PartitionsByUserEndpoint != nil)
}

func (t *thread) at(epoch int32) *thread {
	other := *t
	other.MemberEpoch = epoch
	return &other
}

// awaitTopics waits for the broker to create the given topics, and records their sizes.
func (s *session) awaitTopics(suffixes ...string) {
	for _, suffix := range suffixes {
		target.Until(s, timeout, "topic "+s.name+suffix, func() bool {
			return s.query(metadata(s.name + suffix)).(*kmsg.MetadataResponse).Topics[0].ErrorCode == 0
		})
		s.change("created "+suffix, metadata(s.name+suffix))
	}
}

func (s *session) describeStreams(label, group string) {
	s.do(label, &kmsg.StreamsGroupDescribeRequest{
		Groups: []string{group}, IncludeAuthorizedOperations: true, IncludeTopologyDescription: true,
	})
}

func (t *thread) probe(label string) {
	s := t.s
	for _, delta := range []int32{-1, 0, 1} {
		label, epoch := fmt.Sprintf("%s, epoch %+d", label, delta), t.MemberEpoch+delta
		s.do(label, s.commit(t.MemberID, epoch, 0))
		s.do(label, with(s.offsetFetch(0), func(r *kmsg.OffsetFetchRequest) {
			r.Groups[0].MemberID, r.Groups[0].MemberEpoch = &t.MemberID, epoch
		}))
	}
	s.do(label+", no member", s.commit("", -1, 0))
	s.do(label, s.offsetDelete(0))
	s.inspect(label)
	s.describeStreams(label, s.name)
}

// streamsGroups follows an application through its life. Assignors may choose differently, so its topics have one
// partition when there are two members.
func streamsGroups(s *session) {
	s.describeStreams("no group", s.name)
	s.thread("a").at(1).heartbeat("no group")
	a := s.thread("a")
	with(s.thread("a"), func(t *thread) {
		t.Group, t.UserEndpoint = s.name+"-endpoint", &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "a", Port: 1}
	}).heartbeat("endpoint without source")
	a.heartbeat("missing source")
	s.describeStreams("missing source", s.name)
	s.create(s.name, 1)
	a.heartbeat("missing internal topics")
	s.awaitTopics("-r", "-c")
	s.do("changelog", resource{kmsg.ConfigResourceTypeTopic, s.name + "-c"}.describe("cleanup.policy"))
	a.keepAlive("assigned")
	a.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "1", Offset: 5}}
	a.heartbeat("acknowledged")
	a.keepAlive("idle")
	a.probe("one member")
	s.do("one member", s.deleteGroup())
	s.classicMember("range").join("classic member")()
	s.consumer("c").heartbeat("consumer")

	a.at(a.MemberEpoch + 1).heartbeat("future epoch")
	a.at(a.MemberEpoch - 1).heartbeat("lost response")
	a.at(a.MemberEpoch - 1).keepAlive("lost response, no tasks")
	s.thread("c").at(1).heartbeat("unknown member")
	s.thread("c").at(-1).heartbeat("unknown member leaves")
	for _, task := range []kmsg.TaskIDs{
		{SubtopologyID: "9", Partitions: []int32{0}}, {SubtopologyID: "0", Partitions: []int32{7}},
	} {
		with(a.at(a.MemberEpoch), func(t *thread) { t.own([]kmsg.TaskIDs{task}, nil) }).heartbeat("unknown task")
	}
	s.thread("c", subtopology{SubtopologyID: "0", SourceTopics: []string{s.name}}).heartbeat("other topology")
	a.at(0).heartbeat("join again")

	s.change("grow", createPartitions(s.name, 2))
	a.keepAlive("internal topics too small")
	a.probe("revoking")
	a.heartbeat("revoked")
	s.change("grow", createPartitions(s.name+"-r", 2))
	s.change("grow", createPartitions(s.name+"-c", 2))
	a.heartbeat("grown")
	a.probe("grown")
	a.at(-1).heartbeat("leave")
	a.probe("empty")
	s.thread("c", subtopology{SubtopologyID: "0", SourceTopics: []string{s.name}}).heartbeat("empty, other topology")
	s.consumer("c").heartbeat("empty, consumer")

	old := s.classicMember("range")
	old.join("to classic")()
	s.thread("b").heartbeat("classic group")
	s.do("classic", old.leave())
	s.thread("b").heartbeat("empty classic group")
	s.inspect("streams again")
	s.thread("b").at(-1).heartbeat("last")
	s.do("empty", s.deleteGroup())
	s.describeStreams("deleted", s.name)
}

// streamsMembers has a topology with a single task.
func streamsMembers(s *session) {
	s.create(s.name, 1)
	s.create(s.name+"-c", 1)
	newThread := func(id string) *thread {
		return s.thread(id, subtopology{
			SubtopologyID: "0", SourceTopics: []string{s.name},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: s.name + "-c"}},
		})
	}
	configure := func(setting string) {
		group := resource{kmsg.ConfigResourceTypeGroupConfig, s.name}
		s.change(setting, group.alter(kmsg.IncrementalAlterConfigOpSet, "streams."+setting))
	}
	for _, setting := range []string{
		"num.standby.replicas=3", "num.standby.replicas=-1", "session.timeout.ms=1000", "heartbeat.interval.ms=1",
		"assignor.name=other", "rack.aware.assignment.tags=a,a", "task.offset.interval.ms=1", "num.warmup.replicas=21",
		"acceptable.recovery.lag=-1", "acceptable.recovery.lag=7", "task.offset.interval.ms=20000",
		"heartbeat.interval.ms=6000", "assignor.name=sticky",
	} {
		configure(setting)
	}
	a, b := newThread("a"), newThread("b")
	a.Group = s.name + "-delayed"
	delayed := resource{kmsg.ConfigResourceTypeGroupConfig, a.Group}
	s.change("delay", delayed.alter(kmsg.IncrementalAlterConfigOpSet, "streams.initial.rebalance.delay.ms=600000"))
	a.heartbeat("initial delay")
	a.heartbeat("initial delay, again")
	s.describeStreams("initial delay", a.Group)

	a = newThread("a")
	a.InstanceID = new("static")
	a.heartbeat("static")
	a.heartbeat("static")
	b.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "b", Port: 2}
	b.heartbeat("second")
	configure("num.standby.replicas=1")
	b.heartbeat("standby")
	b.heartbeat("standby acknowledged")
	a.heartbeat("standby")
	s.describeStreams("standby", s.name)

	next := with(newThread("a2"), func(t *thread) { t.InstanceID, t.ProcessID = a.InstanceID, a.ProcessID })
	next.heartbeat("instance in use")
	a.at(-2).keepAlive("static leave")
	s.describeStreams("static leave", s.name)
	next.heartbeat("replacement")
	a.heartbeat("replaced")
	s.do("by instance", &kmsg.LeaveGroupRequest{
		Group: s.name, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: a.InstanceID}},
	})

	configure("rack.aware.assignment.tags=zone")
	next.heartbeat("missing tag")
	next.ShutdownApplication = true
	next.at(-1).heartbeat("shutdown")
	b.heartbeat("promotion")
	b.heartbeat("promotion acknowledged")
	s.describeStreams("promoted", s.name)
}

func streamsTopologies(s *session) {
	s.create(s.name, 2)
	s.create(s.name+"-x", 3)
	type request = kmsg.StreamsGroupHeartbeatRequest
	first := func(r *request) *subtopology { return &r.Topology.Subtopologies[0] }
	for i, edit := range []func(*request){
		func(r *request) { r.Group = "" },
		func(r *request) { r.MemberID = "" },
		func(r *request) { r.InstanceID = new("") },
		func(r *request) { r.RackID = new("") },
		func(r *request) { r.MemberEpoch = -3 },
		func(r *request) { r.MemberEpoch, r.Topology = -2, nil },
		func(r *request) { r.MemberEpoch = 1 },
		func(r *request) { r.Topology = nil },
		func(r *request) { r.RebalanceTimeoutMillis = -1 },
		func(r *request) { r.StandbyTasks = nil },
		func(r *request) { r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0"}} },
		func(r *request) { first(r).SourceTopicRegex = []string{".*"} },
		func(r *request) { first(r).SourceTopics = []string{"__consumer_offsets"} },
		func(r *request) { first(r).SourceTopics = []string{"a b"} },
		func(r *request) { first(r).RepartitionSinkTopics = nil },
		func(r *request) { r.Topology.Subtopologies[1].StateChangelogTopics[0].NumPartitions = 2 },
		func(r *request) { r.Topology.Subtopologies = nil },
	} {
		s.thread("a").send(fmt.Sprint("case ", i), with(s.thread("a").request(), edit))
	}

	withSource := copartition{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}
	// Each group's topics are named after it.
	for _, c := range []struct {
		name    string
		sources []string
		count   int32
		joined  copartition
	}{
		{"-free", []string{s.name + "-x"}, 0, copartition{}},
		{"-fixed", nil, 5, copartition{}},
		{"-joined", []string{s.name + "-x"}, 0, withSource},
		{"-unequal", []string{s.name, s.name + "-x"}, 0, copartition{SourceTopics: []int16{0, 1}}},
		{"-unequal-fixed", []string{s.name}, 5, withSource},
	} {
		prefix := s.name + c.name
		t := s.thread("a",
			subtopology{
				SubtopologyID: "0", SourceTopics: []string{s.name}, RepartitionSinkTopics: []string{prefix + "-r"},
			},
			subtopology{
				SubtopologyID: "1", SourceTopics: c.sources, CopartitionGroups: []copartition{c.joined},
				RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: prefix + "-r", NumPartitions: c.count}},
				StateChangelogTopics:    []kmsg.TopicInfo{{Topic: prefix + "-c"}},
			})
		t.Group = prefix
		fits := !strings.Contains(c.name, "unequal")
		if fits {
			t.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "a", Port: 1}
		}
		t.heartbeat(c.name)
		if fits {
			s.awaitTopics(c.name+"-r", c.name+"-c")
		}
		t.heartbeat(c.name + ", again")
		s.describeStreams(c.name, prefix)
	}
}
