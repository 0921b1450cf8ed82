package event

// CodeStreamsInvalidTopology rejects a topology that no topics could satisfy (KIP-1071).
const CodeStreamsInvalidTopology Code = 130

// StreamsHeartbeat joins, updates or leaves a streams group (KIP-1071). Its epochs are those of ConsumerHeartbeat. A
// nil field, an empty string or a timeout of -1 means that the field has not changed.
type StreamsHeartbeat struct {
	GroupID
	Member
	Client
	Epoch, EndpointEpoch int32
	Rack, ProcessID      string
	RebalanceTimeoutMs   int32
	Topology             *Topology // set exactly if Epoch is EpochJoin
	Owned                *Tasks
	Endpoint             *UserEndpoint
	Tags                 []ConfigEntry
	Offsets, EndOffsets  []TaskOffset
	Shutdown             bool      // asks all members to stop
	KnowsTagStatus       bool      // the client understands StatusMissingClientTags
	Identity             *Identity // set by the router
}

// ErrorReply implements Rejectable.
func (*StreamsHeartbeat) ErrorReply(f Failure) Body { return &StreamsHeartbeatReply{Failure: f} }

// Topology describes the topics of a Kafka Streams application. It is not modified once it is decoded.
type Topology struct {
	Epoch         int32
	Subtopologies []Subtopology
}

// Subtopology is a part of an application that has one task for each partition number of its input topics.
type Subtopology struct {
	ID                        string
	Sources, RepartitionSinks []string
	Changelogs, Repartitions  []StreamsTopic // Repartitions are inputs, like Sources
	Copartitioned             []CopartitionGroup
}

// StreamsTopic is an internal topic of an application, which the broker creates. Partitions is 0 if it follows from
// the topology. Replicas is 0 or -1 for the broker's default.
type StreamsTopic struct {
	Name       string
	Partitions int32
	Replicas   int16
	Configs    []ConfigEntry
}

// CopartitionGroup lists inputs that must have equal partition counts, as indexes into the fields of a Subtopology.
type CopartitionGroup struct{ Sources, Repartitions []int16 }

// Topics returns the name of every topic in t, with repetitions. t may be nil.
func (t *Topology) Topics() (names []string) {
	if t == nil {
		return nil
	}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		names = append(names, s.Inputs()...)
		names = append(names, s.RepartitionSinks...)
		for _, topic := range s.Changelogs {
			names = append(names, topic.Name)
		}
	}
	return names
}

// Inputs returns the names of the source and repartition topics that s consumes.
func (s *Subtopology) Inputs() []string {
	names := append([]string(nil), s.Sources...)
	for _, topic := range s.Repartitions {
		names = append(names, topic.Name)
	}
	return names
}

// Tasks are the tasks of one member, by role.
type Tasks struct{ Active, Standby, Warmup []TaskIDs }

// TaskIDs are some tasks of one subtopology.
type TaskIDs struct {
	Subtopology string
	Partitions  []int32
}

// TaskOffset is the sum of a task's offsets in its changelogs.
type TaskOffset struct {
	Subtopology string
	Partition   int32
	Offset      int64
}

// UserEndpoint is the address at which an instance of an application serves interactive queries.
type UserEndpoint struct {
	Host string
	Port uint16
}

// StreamsStatus is a condition of a streams group that does not fail a heartbeat.
type StreamsStatus struct {
	Code   int8
	Detail string
}

// Codes of StreamsStatus.
const (
	StatusMissingSourceTopics    int8 = 1
	StatusIncorrectlyPartitioned int8 = 2
	StatusMissingInternalTopics  int8 = 3
	StatusShutdownApplication    int8 = 4
	StatusAssignmentDelayed      int8 = 5
	StatusMissingClientTags      int8 = 6
)

// StreamsHeartbeatReply is the response to StreamsHeartbeat. Assigned and Endpoints are nil if they have not changed.
type StreamsHeartbeatReply struct {
	Failure
	MemberID                     string
	Epoch, EndpointEpoch         int32
	IntervalMs, OffsetIntervalMs int32
	RecoveryLag                  int64 // in records
	Statuses                     []StreamsStatus
	Assigned                     *Tasks
	Endpoints                    []EndpointPartitions
}

// CountCodes implements Response.
func (r *StreamsHeartbeatReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// EndpointPartitions are the input partitions of one member's tasks. The topics have names, but no IDs.
type EndpointPartitions struct {
	UserEndpoint
	Active, Standby []TopicPartitions
}

// DescribeStreamsGroup describes a streams group.
type DescribeStreamsGroup struct{ GroupID }

// ErrorReply implements Rejectable.
func (*DescribeStreamsGroup) ErrorReply(f Failure) Body {
	return &DescribeStreamsGroupReply{Failure: f}
}

// DescribeStreamsGroupReply is the response to DescribeStreamsGroup.
type DescribeStreamsGroupReply struct {
	Failure
	State, Assignor        string
	Epoch, AssignmentEpoch int32
	Topology               *Topology // with the partition counts of the internal topics, if they are known
	Members                []StreamsMember
	Denied                 ACLOperations // what the client may not do to the group
}

// CountCodes implements Response.
func (r *DescribeStreamsGroupReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// StreamsMember describes a member of a streams group.
type StreamsMember struct {
	Member
	Client
	Epoch               int32
	Rack, ProcessID     string
	Endpoint            *UserEndpoint
	Tags                []ConfigEntry
	Offsets, EndOffsets []TaskOffset
	Assigned, Target    Tasks
}

func (*StreamsHeartbeat) body()          {}
func (*StreamsHeartbeatReply) body()     {}
func (*DescribeStreamsGroup) body()      {}
func (*DescribeStreamsGroupReply) body() {}
