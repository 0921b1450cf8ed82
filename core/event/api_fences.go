package event

// This file defines the operations with which a failback keeps clients from changing its topics
// (docs/internals/design/recovery.md#failback).

// Fence makes a topic read-only until its failback is complete or canceled. Its leaders append only transaction
// markers, no transaction can add it, and no group can make progress in it.
type Fence struct {
	Topic  UUID   `wire:"1"`
	Mirror string `wire:"2"` // the name of the failback's mirror, which need not exist yet; "" for no fence
	// Epoch is the leader epoch of partition 0 that begins with the fence. It tells the fence from the topic's others.
	Epoch int32 `wire:"3"`
}

// FenceTopic sets or replaces the fence of a topic, and begins a new leader epoch in each partition. It fails with
// CodeInvalidUpdateVersion unless Fence.Epoch follows the current one, so a delayed duplicate has no effect.
//
//wire:operation
type FenceTopic struct {
	controllerOperation `wire:"-"`

	Fence Fence `wire:"1"`
}

// RemoveFences makes the topics writable whose fences name the mirror. It succeeds if there are none.
//
//wire:operation
type RemoveFences struct {
	controllerOperation `wire:"-"`

	Mirror       string `wire:"1"`
	ValidateOnly bool   `wire:"2"`
}

// ListFences lists the topics that have a fence, except for those in the trash.
//
//wire:operation
type ListFences struct{}

// Descriptor implements Request.
func (*ListFences) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*ListFences) ErrorReply(f Failure) Body { return failed(&ListFencesReply{}, f) }

// ListFencesReply is the response to ListFences.
//
//wire:message
type ListFencesReply struct {
	AdminReply `wire:"1"`
	Topics     []FencedTopic `wire:"2"` // in name order
}

// FencedTopic is a topic that has a fence.
type FencedTopic struct {
	Name  string `wire:"1"`
	Fence Fence  `wire:"2"`
}

// EnforceFences asks the coordinators of one broker to confirm that they and their successors know some fences, and to
// list the transactions that involve those topics. Transaction coordinators also abort the ongoing ones, and fence
// their producers. It fails with CodeInvalidUpdateVersion if the broker's metadata lacks one of the fences.
//
//wire:operation
type EnforceFences struct {
	Groups bool    `wire:"1"` // selects the group coordinators instead of the transaction coordinators
	Fences []Fence `wire:"2"`
	// Producers has the IDs of further producers whose transactions count, as the group coordinators have listed them.
	Producers []int64 `wire:"3"`
	// ListOnly changes and confirms nothing, and needs only the Topic of each fence.
	ListOnly bool `wire:"4"`
}

// Descriptor implements Request.
func (r *EnforceFences) Descriptor() Descriptor {
	if r.Groups {
		return groupDescriptor()
	}
	return TransactionalID("").Descriptor()
}

// ErrorReply implements Rejectable.
func (*EnforceFences) ErrorReply(f Failure) Body { return failed(&EnforceFencesReply{}, f) }

// EnforceFencesReply is the response to EnforceFences.
//
//wire:message
type EnforceFencesReply struct {
	AdminReply `wire:"1"`
	// Partitions has the partitions of the internal topic that have responded, and Total is how many the topic has.
	Partitions []int32 `wire:"2"`
	Total      int32   `wire:"3"`
	// Producers has the IDs of the producers whose unfinished transactions have committed offsets in the topics.
	Producers []int64 `wire:"4"`
	// Transactions has the transactional IDs whose transactions do not have all their markers yet.
	Transactions []string `wire:"5"`
}
