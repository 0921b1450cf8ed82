package event

// CreateTopics creates topics.
type CreateTopics struct {
	Topics       []CreateTopic
	TimeoutMs    int32
	ValidateOnly bool
}

// Descriptor implements Request.
func (r *CreateTopics) Descriptor() Descriptor {
	return Descriptor{
		Route:         RouteController,
		Timeout:       millis(r.TimeoutMs),
		TimeoutReason: "The request timed out, but the topic may still be created.",
		NeedsSpace:    !r.ValidateOnly,
	}
}

// ErrorReply implements Rejectable.
func (r *CreateTopics) ErrorReply(f Failure) Body {
	reply := &CreateTopicsReply{}
	for _, item := range r.Topics {
		reply.Topics = append(reply.Topics, CreateTopicReply{Name: item.Name})
	}
	return failed(reply, f)
}

// CreateTopic is one topic to create. A Partitions or Replicas of -1 selects the broker's default.
type CreateTopic struct {
	Name       string
	Partitions int32
	Replicas   int16
	Assignment []PartitionAssignment // explicit placement, instead of the two counts
	Configs    []ConfigEntry
	Restore    *RestoredTopic // a Highwater extension; usually nil
}

// PartitionAssignment lists the replicas of one new partition.
type PartitionAssignment struct {
	Partition int32
	Replicas  []NodeID
}

// CreateTopicsReply is the response to CreateTopics.
type CreateTopicsReply struct{ Topics []CreateTopicReply }

// CountCodes implements Response.
func (r *CreateTopicsReply) CountCodes(c CodeCounter) {
	for i := range r.Topics {
		c.Count(r.Topics[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *CreateTopicsReply) Fail(f Failure) {
	for i := range r.Topics {
		name := r.Topics[i].Name
		r.Topics[i] = CreateTopicReply{Code: f.Code, Reason: f.Reason, Name: name, Partitions: -1, Replicas: -1}
	}
}

// CreateTopicReply is the outcome for one topic.
type CreateTopicReply struct {
	Code       Code
	Reason     string
	Name       string
	ID         UUID
	Partitions int32
	Replicas   int16
	Configs    []Config
	Hidden     bool // the client may not see the three fields above
}

// DeleteTopics removes topics, by name or id.
type DeleteTopics struct {
	Topics    []MetadataTopic
	TimeoutMs int32
}

// Descriptor implements Request.
func (r *DeleteTopics) Descriptor() Descriptor {
	return Descriptor{
		Route:         RouteController,
		Timeout:       millis(r.TimeoutMs),
		TimeoutReason: "The request timed out, but the topic may still be deleted.",
	}
}

// ErrorReply implements Rejectable.
func (r *DeleteTopics) ErrorReply(f Failure) Body {
	reply := &DeleteTopicsReply{}
	for _, item := range r.Topics {
		reply.Topics = append(reply.Topics, DeleteTopicReply{Name: item.Name, ID: item.ID})
	}
	return failed(reply, f)
}

// DeleteTopicsReply is the response to DeleteTopics.
type DeleteTopicsReply struct{ Topics []DeleteTopicReply }

// CountCodes implements Response.
func (r *DeleteTopicsReply) CountCodes(c CodeCounter) {
	for i := range r.Topics {
		c.Count(r.Topics[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *DeleteTopicsReply) Fail(f Failure) {
	for i := range r.Topics {
		r.Topics[i].Code, r.Topics[i].Reason = f.Code, f.Reason
	}
}

// DeleteTopicReply is the outcome for one topic.
type DeleteTopicReply struct {
	Code   Code
	Reason string
	Name   string
	ID     UUID
}

// CreatePartitions adds partitions to topics.
type CreatePartitions struct {
	Topics       []CreatePartitionsTopic
	TimeoutMs    int32
	ValidateOnly bool
}

// Descriptor implements Request.
func (r *CreatePartitions) Descriptor() Descriptor {
	return Descriptor{
		Route:         RouteController,
		Timeout:       millis(r.TimeoutMs),
		TimeoutReason: "The request timed out, but the partitions may still be created.",
		NeedsSpace:    !r.ValidateOnly,
	}
}

// ErrorReply implements Rejectable.
func (r *CreatePartitions) ErrorReply(f Failure) Body {
	reply := &CreatePartitionsReply{}
	for _, item := range r.Topics {
		reply.Topics = append(reply.Topics, CreatePartitionsResult{Name: item.Name})
	}
	return failed(reply, f)
}

// CreatePartitionsTopic raises a topic's total partition count to Count. Assignment lists the replicas of each new
// partition; if it is nil, the controller chooses them.
type CreatePartitionsTopic struct {
	Name       string
	Count      int32
	Assignment [][]NodeID
}

// CreatePartitionsReply is the response to CreatePartitions.
type CreatePartitionsReply struct{ Topics []CreatePartitionsResult }

// CountCodes implements Response.
func (r *CreatePartitionsReply) CountCodes(c CodeCounter) {
	for i := range r.Topics {
		c.Count(r.Topics[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *CreatePartitionsReply) Fail(f Failure) {
	for i := range r.Topics {
		r.Topics[i].Code, r.Topics[i].Reason = f.Code, f.Reason
	}
}

// CreatePartitionsResult is the outcome for one topic.
type CreatePartitionsResult struct {
	Code   Code
	Reason string
	Name   string
}

func (*CreateTopics) body()          {}
func (*CreateTopicsReply) body()     {}
func (*DeleteTopics) body()          {}
func (*DeleteTopicsReply) body()     {}
func (*CreatePartitions) body()      {}
func (*CreatePartitionsReply) body() {}
