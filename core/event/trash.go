package event

// This file defines the operations on the trash (docs/internals/design/recovery.md#the-trash). Each names a topic by
// the name that it has or had, to which ACLs apply, and by its ID. It fails with CodeUnknownTopicOrPartition unless
// both match.

// ListDeletedTopics lists the deleted topics that had the given name, or all if it is empty.
//
//wire:operation
type ListDeletedTopics struct {
	Name string `wire:"1"`
}

// Descriptor implements Request.
func (*ListDeletedTopics) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*ListDeletedTopics) ErrorReply(f Failure) Body { return failed(&ListDeletedTopicsReply{}, f) }

// ListDeletedTopicsReply is the response to ListDeletedTopics.
//
//wire:message
type ListDeletedTopicsReply struct {
	AdminReply `wire:"1"`
	Topics     []DeletedTopic `wire:"2"` // those that the client may describe, oldest first
}

// DeletedTopic is a topic in the trash. Times are in Unix milliseconds.
type DeletedTopic struct {
	Name        string             `wire:"1"`
	ID          UUID               `wire:"2"`
	DeletedMs   int64              `wire:"3"`
	PurgeMs     int64              `wire:"4"`
	RetentionMs int64              `wire:"5"` // the retention.ms that would apply again, or -1
	Partitions  []DeletedPartition `wire:"6"`
}

// DeletedPartition lists the brokers of a partition in the trash.
type DeletedPartition struct {
	Leader   NodeID   `wire:"1"`
	Replicas []NodeID `wire:"2"`
	ISR      []NodeID `wire:"3"`
	ELR      []NodeID `wire:"4"`
}

// UndeleteTopic takes a topic out of the trash.
//
//wire:operation
type UndeleteTopic struct {
	controllerOperation `wire:"-"`

	Name    string `wire:"1"`
	ID      UUID   `wire:"2"`
	NewName string `wire:"3"` // It may equal Name.
	// Configs are set in the same batch, so that a longer retention applies before the old one can delete anything.
	Configs      []ConfigEntry `wire:"4"`
	ValidateOnly bool          `wire:"5"`
	// Replace, unless it is zero, is the automatically created topic that has NewName. It moves to the trash.
	Replace UUID `wire:"6"`
}

// PurgeTopic erases a topic for good.
//
//wire:operation
type PurgeTopic struct {
	controllerOperation `wire:"-"`

	Name string `wire:"1"`
	ID   UUID   `wire:"2"`
	// Live says that the topic is not in the trash, so that a purge never hits one that was undeleted meanwhile.
	Live         bool `wire:"3"`
	ValidateOnly bool `wire:"4"`
}

// EvictTopics purges those of some topics that are still in the trash. Only a broker can send it.
//
//wire:message
type EvictTopics struct {
	controllerOperation `wire:"-"`

	Topics []UUID `wire:"1"`
}

// DiskFull tells the metadata manager that a shard is still waiting for free disk space. The shard repeats it.
type DiskFull struct{}

func (*DiskFull) body() {}

// Shortage says how much of its reserve of disk space a store lacks. A greater value is worse.
type Shortage uint8

// Shortages.
const (
	ShortageNone    Shortage = iota
	ShortagePartial          // the store holds only what its next recovery needs
	ShortageTotal
)

// ShortageChanged tells the other shards of a data directory the sender's new Shortage.
type ShortageChanged struct{ Shortage Shortage }

func (*ShortageChanged) body() {}
