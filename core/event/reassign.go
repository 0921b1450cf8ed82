package event

// Bodies of requests about where partitions lie, and who leads them. The active controller answers the first two, and every broker the last one, as
// it knows the metadata.

// AlterPartitionReassignments moves partitions to other replicas, or gives up a move that is under way (KIP-455). It is answered when the moves have
// begun: ListPartitionReassignments tells when they have ended.
type AlterPartitionReassignments struct {
	TimeoutMs  int32
	KeepFactor bool // each partition keeps its number of replicas, or is refused (KIP-860)
	Partitions []Reassignment
}

// Reassignment is what one partition shall have.
type Reassignment struct {
	PartitionNamed
	Cancel   bool     // its move is given up; Replicas are none
	Replicas []NodeID // in order of preference
}

// PartitionNamed is a partition as people name it.
type PartitionNamed struct {
	Name      string // of the topic
	Partition int32
}

// AlterPartitionReassignmentsReply answers AlterPartitionReassignments.
type AlterPartitionReassignmentsReply struct{ Partitions []PartitionDecided }

// PartitionDecided is what was decided about one partition.
type PartitionDecided struct {
	PartitionNamed
	Code   Code
	Reason string
}

// ElectLeaders gives partitions back to their preferred leaders (KIP-183), or has one lead that may lack records (KIP-460).
type ElectLeaders struct {
	TimeoutMs  int32
	Unclean    bool
	Leader     NodeID // with Unclean: who shall lead; NoNode if nobody is named
	All        bool   // every partition; Partitions is ignored
	Partitions []PartitionNamed
}

// ElectLeadersReply answers ElectLeaders. Where all were asked for, it names those that were not led as they should be, or has a code for all.
type ElectLeadersReply struct {
	Code       Code
	Partitions []PartitionDecided
}

// ListPartitionReassignments asks which of some partitions are on their way to other replicas.
type ListPartitionReassignments struct {
	All        bool // every partition; Partitions is ignored
	Partitions []PartitionNamed
}

// ListPartitionReassignmentsReply answers ListPartitionReassignments with those that are, in any order of the request, or in order of their names.
type ListPartitionReassignmentsReply struct{ Partitions []MovingPartition }

// MovingPartition is a partition on its way. Replicas has everybody: those that stay, those that come and those that go.
type MovingPartition struct {
	PartitionNamed
	Replicas []NodeID
	Adding   []NodeID
	Removing []NodeID
}

func (*AlterPartitionReassignments) body()      {}
func (*AlterPartitionReassignmentsReply) body() {}
func (*ElectLeaders) body()                     {}
func (*ElectLeadersReply) body()                {}
func (*ListPartitionReassignments) body()       {}
func (*ListPartitionReassignmentsReply) body()  {}
