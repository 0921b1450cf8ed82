package differential

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() { register(scenario{"offsets", 10, offsets}) }

// commit returns a commit of an offset that no earlier request of the session has used.
func (s *session) commit(member string, generation int32, partitions ...int32) *kmsg.OffsetCommitRequest {
	topic := kmsg.OffsetCommitRequestTopic{Topic: s.name, TopicID: s.id(s.name)}
	for _, p := range partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: int64(len(s.steps)), LeaderEpoch: 3})
	}
	return &kmsg.OffsetCommitRequest{
		Group: s.name, MemberID: member, Generation: generation, RetentionTimeMillis: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{topic},
	}
}

// offsetFetch asks for the given partitions, or for all offsets if there are none.
func (s *session) offsetFetch(partitions ...int32) *kmsg.OffsetFetchRequest {
	r := &kmsg.OffsetFetchRequest{
		Group: s.name, Groups: []kmsg.OffsetFetchRequestGroup{{Group: s.name, MemberEpoch: -1}},
	}
	if partitions != nil {
		r.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: s.name, Partitions: partitions}}
		r.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{
			{Topic: s.name, TopicID: s.id(s.name), Partitions: partitions},
		}
	}
	return r
}

func (s *session) offsetDelete(partition int32) *kmsg.OffsetDeleteRequest {
	return &kmsg.OffsetDeleteRequest{Group: s.name, Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: s.name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: partition}}},
	}}
}

func (s *session) deleteGroup() *kmsg.DeleteGroupsRequest {
	return &kmsg.DeleteGroupsRequest{Groups: []string{s.name}}
}

// inspect records all views of the session's group. Kafka answers them from committed state, and some group requests
// return before their records are committed, so it first waits for a write to the same coordinator.
func (s *session) inspect(label string) {
	s.query(&kmsg.DeleteGroupsRequest{Groups: []string{"absent"}})
	s.do(label, &kmsg.DescribeGroupsRequest{Groups: []string{s.name}, IncludeAuthorizedOperations: true})
	s.do(label, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{s.name}, IncludeAuthorizedOperations: true})
	s.do(label, s.offsetFetch())
	for _, filter := range []*kmsg.ListGroupsRequest{{},
		{StatesFilter: []string{"stable"}, TypesFilter: []string{"Classic"}}} {
		list := s.send(filter, s.version(kmsg.ListGroups))().(*kmsg.ListGroupsResponse)
		list.Groups = slices.DeleteFunc(list.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
			return g.Group != s.name
		})
		s.record(label, list)
	}
}

func offsets(s *session) {
	s.do("unknown topic", s.commit("", -1, 0))
	s.do("unknown topic", s.offsetFetch(0))
	s.create(s.name, 2)
	s.do("unknown group", s.commit("member", 1, 0))
	s.do("unknown group", s.offsetFetch(0, 9))
	s.do("unknown group", s.offsetDelete(0))
	s.do("unknown group", s.deleteGroup())
	s.inspect("unknown group")
	s.do("first", s.commit("", -1, 0, 1, 9))
	s.inspect("simple group")
	s.do("generation", s.commit("", 0, 0))
	s.do("member", s.commit("member", -1, 0))
	s.do("metadata", with(s.commit("", -1, 0, 1), func(r *kmsg.OffsetCommitRequest) {
		r.Topics[0].Partitions[0].Metadata = new(strings.Repeat("x", 4096))
		r.Topics[0].Partitions[1].Metadata = new(strings.Repeat("x", 4097))
	}))
	s.do("metadata", s.offsetFetch(0, 1, 9))
	s.do("multibyte metadata", with(s.commit("", -1, 0), func(r *kmsg.OffsetCommitRequest) {
		r.Topics[0].Partitions[0].Metadata = new(strings.Repeat("é", 3000))
	}))
	s.do("negative", with(s.commit("", -1, 0), func(r *kmsg.OffsetCommitRequest) {
		r.Topics[0].Partitions[0].Offset = -5
	}))
	s.do("negative", s.offsetFetch(0))
	s.do("empty group ID", with(s.commit("", -1, 0), func(r *kmsg.OffsetCommitRequest) { r.Group = "" }))
	s.do("empty group ID", with(s.offsetFetch(0), func(r *kmsg.OffsetFetchRequest) {
		r.Group, r.Groups[0].Group = "", ""
	}))
	s.do("empty group ID", with(s.offsetDelete(0), func(r *kmsg.OffsetDeleteRequest) { r.Group = "" }))
	s.do("one", s.offsetDelete(0))
	s.do("unknown partition", s.offsetDelete(9))
	s.do("one left", s.offsetFetch())
	s.change("topic", deleteTopic(s.name))
	s.do("deleted topic", s.commit("", -1, 1))
	s.create(s.name, 2)
	s.do("recreated topic", s.offsetFetch(1))
	s.do("recreated topic", s.commit("", -1, 0))
	s.do("group", s.deleteGroup())
	s.inspect("deleted group")
}
