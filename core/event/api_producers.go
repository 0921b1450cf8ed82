package event

// DescribeProducers lists the producers that this broker's replicas have state for (KIP-664).
type DescribeProducers struct{ Partitions []ProducersPartition }

// ProducersPartition names one partition of DescribeProducers.
type ProducersPartition struct {
	Name      string
	Partition int32
}

// Descriptor implements Request.
func (*DescribeProducers) Descriptor() Descriptor {
	return Descriptor{Route: RouteShards, NotReady: Failure{Code: CodeNotLeaderOrFollower}}
}

// ErrorReply implements Rejectable.
func (r *DescribeProducers) ErrorReply(f Failure) Body {
	return &DescribeProducersReply{Partitions: repeat(PartitionProducers{Code: f.Code}, len(r.Partitions))}
}

// DescribeProducersReply is the response to DescribeProducers.
type DescribeProducersReply struct{ Partitions []PartitionProducers }

// CountCodes implements Response.
func (r *DescribeProducersReply) CountCodes(c CodeCounter) {
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
	}
}

// PartitionProducers is the result for one partition.
type PartitionProducers struct {
	Code      Code
	Reason    string
	Producers []ProducerState
}

// ProducerState describes a producer in one partition. Absent values are -1.
type ProducerState struct {
	Producer
	LastSequence     int32
	CoordinatorEpoch int32 // of its markers
	LastTimestamp    int64 // of its last batch, in milliseconds
	TxnStart         int64 // first offset of its open transaction
}

// ShardDescribeProducers carries one shard's part of a DescribeProducers request.
type ShardDescribeProducers struct {
	Index []int
	TP    []TP
}

// ShardDescribedProducers is the response to ShardDescribeProducers, in item order.
type ShardDescribedProducers struct {
	Index   []int
	Results []PartitionProducers
}

func (*DescribeProducers) body()       {}
func (*DescribeProducersReply) body()  {}
func (*ShardDescribeProducers) body()  {}
func (*ShardDescribedProducers) body() {}
