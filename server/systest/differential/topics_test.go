package differential

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(scenario{"cluster", allVersions, cluster}, scenario{"topics", allVersions, topics},
		scenario{"topic validation", 2, topicValidation})
}

func createTopic(name string, partitions int32, configs ...string) *kmsg.CreateTopicsRequest {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	return &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
}

// create creates a topic and remembers its ID.
func (s *session) create(name string, partitions int32, configs ...string) {
	s.Helper()
	s.change("create", createTopic(name, partitions, configs...))
	topic := s.query(metadata(name)).(*kmsg.MetadataResponse).Topics[0]
	if topic.ErrorCode != 0 {
		s.Fatalf("topic %s has error %d after its creation", name, topic.ErrorCode)
	}
	s.topicIDs[name] = topic.TopicID
	s.alias("topic", topic.TopicID)
}

// id returns the ID of a topic, or an unused ID if the topic was never created.
func (s *session) id(name string) [16]byte {
	if id, ok := s.topicIDs[name]; ok {
		return id
	}
	return [16]byte{1, 2, 3}
}

func metadata(name string) *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
}

func deleteTopic(name string) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{
		TimeoutMillis: 60_000, TopicNames: []string{name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}},
	}
}

func createPartitions(name string, count int32) *kmsg.CreatePartitionsRequest {
	return &kmsg.CreatePartitionsRequest{
		TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}},
	}
}

func cluster(s *session) {
	s.do("versions", with(kmsg.NewPtrApiVersionsRequest(), func(r *kmsg.ApiVersionsRequest) {
		r.ClientSoftwareName, r.ClientSoftwareVersion = "test", "1"
	}))
	s.do("brokers", &kmsg.DescribeClusterRequest{EndpointType: 1})
	s.do("operations", &kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true})
	s.do("controllers", &kmsg.DescribeClusterRequest{EndpointType: 2})
	s.do("internal topic", metadata("__consumer_offsets"))
	s.do("group", &kmsg.FindCoordinatorRequest{CoordinatorKey: "a", CoordinatorKeys: []string{"a", ""}})
	s.do("no reassignments", kmsg.NewPtrListPartitionReassignmentsRequest())
}

func topics(s *session) {
	s.create(s.name, 1)
	s.do("again", createTopic(s.name, 1))
	s.change("grow", createPartitions(s.name, 2))
	s.do("same size", createPartitions(s.name, 2))
	s.do("shrink", createPartitions(s.name, 1))
	s.do("unknown", createPartitions("unknown", 2))
	s.do("by name", metadata(s.name))
	s.do("illegal name", metadata("a b"))
	s.do("operations", with(metadata(s.name), func(r *kmsg.MetadataRequest) {
		r.IncludeClusterAuthorizedOperations, r.IncludeTopicAuthorizedOperations = true, true
	}))
	if s.version(kmsg.Metadata) >= 12 {
		s.do("by ID", &kmsg.MetadataRequest{
			Topics: []kmsg.MetadataRequestTopic{{TopicID: s.id(s.name)}, {TopicID: s.id("unknown")}},
		})
	}
	page := &kmsg.DescribeTopicPartitionsRequest{
		ResponsePartitionLimit: 1,
		Topics:                 []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: s.name}, {Topic: "absent"}},
	}
	s.do("first page", page)
	page.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: s.name, Partition: 1}
	s.do("last page", page)
	s.do("preferred leaders", &kmsg.ElectLeadersRequest{
		TimeoutMillis: 60_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: s.name, Partitions: []int32{0, 9}}},
	})
	s.change("delete", deleteTopic(s.name))
	s.do("again", deleteTopic(s.name))
	s.do("again by ID", with(deleteTopic(s.name), func(r *kmsg.DeleteTopicsRequest) {
		r.Topics[0] = kmsg.DeleteTopicsRequestTopic{TopicID: s.id(s.name)}
	}))
	s.do("deleted", s.produce(0, batch(0, "a=1")))
	s.do("deleted", s.fetch(0, 0))
	s.do("deleted", s.listOffsets(0, latest))
	if s.version(kmsg.Metadata) >= 4 {
		s.do("deleted", metadata(s.name))
	}
	s.do("automatic creation", with(metadata(s.name), func(r *kmsg.MetadataRequest) {
		r.AllowAutoTopicCreation = true
	}))
	target.Until(s, timeout, "the topic", func() bool {
		return s.query(metadata(s.name)).(*kmsg.MetadataResponse).Topics[0].ErrorCode == 0
	})
	s.do("created", metadata(s.name))
}

func topicValidation(s *session) {
	validate := func(label string, r *kmsg.CreateTopicsRequest) {
		r.ValidateOnly = true
		s.do(label, r)
	}
	s.create(s.name+".x", 1)
	validate("collision", createTopic(s.name+"_x", 1))
	for _, name := range []string{
		"", ".", "..", "...", "a b", "é", "__mine", "__cluster_metadata", strings.Repeat("x", 249),
		strings.Repeat("y", 250),
	} {
		validate(fmt.Sprintf("name %.20q", name), createTopic(name, 1))
	}
	for _, size := range [][2]int16{{-1, -1}, {0, 1}, {-2, 1}, {1, 0}, {1, 2}, {1, -2}, {0, 0}} {
		r := createTopic(s.name, int32(size[0]))
		r.Topics[0].ReplicationFactor = size[1]
		validate(fmt.Sprint("partitions and replicas ", size), r)
	}
	for _, assignment := range [][]int32{{0, 1}, {1, 1}, {0, 2}, {0, 1, 1}, {0}} {
		r := createTopic(s.name, -1)
		r.Topics[0].ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
			{Partition: assignment[0], Replicas: assignment[1:]},
		}
		validate(fmt.Sprint("replication factor and assignment ", assignment), r)
		r.Topics[0].ReplicationFactor = -1
		validate(fmt.Sprint("assignment ", assignment), r)
		s.do(fmt.Sprint("assignment ", assignment), with(createPartitions(s.name+".x", 2+assignment[0]),
			func(r *kmsg.CreatePartitionsRequest) {
				r.ValidateOnly = true
				r.Topics[0].Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: assignment[1:]}}
			}))
	}
	validate("unknown config", createTopic(s.name, 1, "unknown=1"))
	validate("repeated", with(createTopic(s.name, 1), func(r *kmsg.CreateTopicsRequest) {
		r.Topics = append(r.Topics, r.Topics...)
	}))
	s.do("not created", metadata(s.name))
}
