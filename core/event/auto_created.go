package event

// ListAutoCreatedTopics lists the topics that the cluster has created on demand, and that a recovery may therefore
// replace while they are empty. It lists those with the given name, or all if that is empty.
//
//wire:operation
type ListAutoCreatedTopics struct {
	Name string `wire:"1"`
}

// Descriptor implements Request.
func (*ListAutoCreatedTopics) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*ListAutoCreatedTopics) ErrorReply(f Failure) Body {
	return failed(&ListAutoCreatedTopicsReply{}, f)
}

// ListAutoCreatedTopicsReply is the response to ListAutoCreatedTopics.
//
//wire:message
type ListAutoCreatedTopicsReply struct {
	AdminReply `wire:"1"`
	Topics     []AutoCreatedTopic `wire:"2"` // those that the client may describe
}

// AutoCreatedTopic is a topic that the cluster has created on demand.
type AutoCreatedTopic struct {
	Name       string                 `wire:"1"` // as clients know it, or last knew it
	ID         UUID                   `wire:"2"`
	Replaced   bool                   `wire:"3"` // a recovery has moved it to the trash
	Partitions []AutoCreatedPartition `wire:"4"`
}

// AutoCreatedPartition names the leader of a partition, which is negative if there is none.
type AutoCreatedPartition struct {
	Leader      NodeID `wire:"1"`
	LeaderEpoch int32  `wire:"2"`
}
