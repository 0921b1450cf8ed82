package event

// Leader is a leader and its epoch. Node is NoNode if the leader is unknown.
type Leader struct {
	Node  NodeID `wire:"1"`
	Epoch int32  `wire:"2"`
}

// UnknownLeader returns the absent leader hint. The zero Leader would name broker 0.
func UnknownLeader() Leader { return Leader{Node: NoNode, Epoch: -1} }

// Metadata describes topics and brokers.
type Metadata struct {
	All             bool // every topic; Topics is ignored
	Topics          []MetadataTopic
	AllowAutoCreate bool
}

// Descriptor implements Request.
func (*Metadata) Descriptor() Descriptor {
	return Descriptor{Route: RouteLocal}
}

// MetadataTopic identifies a topic by name or ID.
type MetadataTopic struct {
	Name string `wire:"1"`
	ID   UUID   `wire:"2"`
}

// MetadataReply is the response to Metadata. Topics is in request order, or sorted by name for a request with All.
type MetadataReply struct {
	ClusterID  string
	Controller NodeID
	Brokers    []Broker
	Topics     []MetadataTopicReply
	Denied     ACLOperations // what the client may not do to the cluster
}

// CountCodes implements Response.
func (r *MetadataReply) CountCodes(c CodeCounter) { countTopicCodes(r.Topics, c) }

func countTopicCodes(topics []MetadataTopicReply, c CodeCounter) {
	for i := range topics {
		c.Count(topics[i].Code)
		for j := range topics[i].Partitions {
			c.Count(topics[i].Partitions[j].Code)
		}
	}
}

// Broker is a broker's advertised client endpoint.
type Broker struct {
	Node   NodeID
	Host   string
	Port   int32
	Rack   string
	Fenced bool
}

// MetadataTopicReply is one topic.
type MetadataTopicReply struct {
	Code       Code
	Name       string
	ID         UUID
	Internal   bool
	Denied     ACLOperations // what the client may not do to the topic
	Partitions []MetadataPartition
}

// MetadataPartition describes the leader and replicas of one partition.
type MetadataPartition struct {
	Code      Code
	Partition int32
	Leader    Leader
	Replicas  []NodeID
	ISR       []NodeID
	Offline   []NodeID
	ELR       []NodeID // eligible leader replicas (KIP-966)
	LastELR   []NodeID // last known ELR: replicas that lost eligibility in an unclean shutdown
	// Recovering is set from an unclean leader election until all replicas have followed the new leader.
	Recovering bool
}

// DescribeTopicPartitions describes topics a page at a time (KIP-966).
type DescribeTopicPartitions struct {
	All   bool
	Names []string // sorted and unique; empty with All
	From  TopicCursor
	Limit int32 // maximum number of partitions in the response
}

// Descriptor implements Request.
func (*DescribeTopicPartitions) Descriptor() Descriptor {
	return Descriptor{Route: RouteLocal}
}

// TopicCursor is the first partition of a page. If the topic does not exist, the page starts at the next topic by
// name. The zero value selects the first page.
type TopicCursor struct {
	Name      string
	Partition int32
}

// DescribeTopicPartitionsReply is one page. Next is nil on the last page.
type DescribeTopicPartitionsReply struct {
	Topics []MetadataTopicReply
	Next   *TopicCursor
}

// CountCodes implements Response.
func (r *DescribeTopicPartitionsReply) CountCodes(c CodeCounter) { countTopicCodes(r.Topics, c) }

// DescribeCluster describes the brokers and the controller.
type DescribeCluster struct{ IncludeFenced bool }

// Descriptor implements Request.
func (*DescribeCluster) Descriptor() Descriptor {
	return Descriptor{Route: RouteLocal}
}

// DescribeClusterReply is the response to DescribeCluster.
type DescribeClusterReply struct {
	Denied     ACLOperations // what the client may not do to the cluster
	ClusterID  string
	Controller NodeID
	Brokers    []Broker
}

// CountCodes implements Response. This response has no error codes.
func (*DescribeClusterReply) CountCodes(CodeCounter) {}

// FindCoordinator looks up the coordinator of each key. Type is 0 for groups, 1 for transactions and 2 for share
// groups.
type FindCoordinator struct {
	Type int8
	Keys []string
}

// Descriptor implements Request.
func (*FindCoordinator) Descriptor() Descriptor {
	return Descriptor{
		Route: RouteLocal,
		NotReady: Failure{
			Code:   CodeCoordinatorNotAvailable,
			Reason: reasonStarting,
		},
	}
}

// ErrorReply implements Rejectable.
func (r *FindCoordinator) ErrorReply(f Failure) Body {
	reply := &FindCoordinatorReply{Coordinators: make([]CoordinatorReply, len(r.Keys))}
	for i, key := range r.Keys {
		reply.Coordinators[i] = CoordinatorReply{Code: f.Code, Reason: f.Reason, Key: key, Node: NoNode, Port: -1}
	}
	return reply
}

// FindCoordinatorReply is the response to FindCoordinator.
type FindCoordinatorReply struct{ Coordinators []CoordinatorReply }

// CountCodes implements Response.
func (r *FindCoordinatorReply) CountCodes(c CodeCounter) {
	for i := range r.Coordinators {
		c.Count(r.Coordinators[i].Code)
	}
}

// CoordinatorReply is one coordinator; Node is -1 where there is none.
type CoordinatorReply struct {
	Code   Code
	Reason string
	Key    string
	Node   NodeID
	Host   string
	Port   int32
}

func (*Metadata) body()                     {}
func (*MetadataReply) body()                {}
func (*DescribeCluster) body()              {}
func (*DescribeClusterReply) body()         {}
func (*FindCoordinator) body()              {}
func (*FindCoordinatorReply) body()         {}
func (*DescribeTopicPartitions) body()      {}
func (*DescribeTopicPartitionsReply) body() {}

// HighestEpoch returns the highest leader epoch of the topic's partitions, or 0.
func (t *MetadataTopicReply) HighestEpoch() (epoch int32) {
	for i := range t.Partitions {
		epoch = max(epoch, t.Partitions[i].Leader.Epoch)
	}
	return epoch
}
