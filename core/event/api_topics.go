package event

// CreateTopics creates topics.
//
//wire:message
type CreateTopics struct {
	Topics       []CreateTopic `wire:"1"`
	TimeoutMs    int32         `wire:"2"`
	ValidateOnly bool          `wire:"3"`
	// Automatic says that the cluster creates the topics on demand. Clients cannot set it.
	Automatic bool `wire:"4"`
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
	Name       string                `wire:"1"`
	Partitions int32                 `wire:"2"`
	Replicas   int16                 `wire:"3"`
	Assignment []PartitionAssignment `wire:"4"` // explicit placement, instead of the two counts
	Configs    []ConfigEntry         `wire:"5"`
	Restore    *RestoredTopic        `wire:"6"` // a Highwater extension; usually nil
}

// PartitionAssignment lists the replicas of one new partition.
type PartitionAssignment struct {
	Partition int32    `wire:"1"`
	Replicas  []NodeID `wire:"2"`
}

// CreateTopicsReply is the response to CreateTopics.
//
//wire:message
type CreateTopicsReply struct {
	Topics []CreateTopicReply `wire:"1"`
}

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
	Code       Code     `wire:"1"`
	Reason     string   `wire:"2"`
	Name       string   `wire:"3"`
	ID         UUID     `wire:"4"`
	Partitions int32    `wire:"5"`
	Replicas   int16    `wire:"6"`
	Configs    []Config `wire:"7"`
	Hidden     bool     `wire:"8"` // the client may not see the three fields above
}

// DeleteTopics removes topics, by name or id.
//
//wire:message
type DeleteTopics struct {
	Topics    []MetadataTopic `wire:"1"`
	TimeoutMs int32           `wire:"2"`
	// Principal is who deletes the topics. The active controller sets it from the identity of the request.
	Principal string `wire:"-"`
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
//
//wire:message
type DeleteTopicsReply struct {
	Topics []DeleteTopicReply `wire:"1"`
}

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
	Code   Code   `wire:"1"`
	Reason string `wire:"2"`
	Name   string `wire:"3"`
	ID     UUID   `wire:"4"`
}

// CreatePartitions adds partitions to topics.
//
//wire:message
type CreatePartitions struct {
	Topics       []CreatePartitionsTopic `wire:"1"`
	TimeoutMs    int32                   `wire:"2"`
	ValidateOnly bool                    `wire:"3"`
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
	Name       string     `wire:"1"`
	Count      int32      `wire:"2"`
	Assignment [][]NodeID `wire:"3"`
}

// CreatePartitionsReply is the response to CreatePartitions.
//
//wire:message
type CreatePartitionsReply struct {
	Topics []CreatePartitionsResult `wire:"1"`
}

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
	Code   Code   `wire:"1"`
	Reason string `wire:"2"`
	Name   string `wire:"3"`
}
