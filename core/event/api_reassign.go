package event

// This file defines the requests for partition reassignment and leader election.

// AlterPartitionReassignments starts or cancels reassignments (KIP-455). The response is sent once they have started;
// ListPartitionReassignments shows their progress.
//
//wire:message
type AlterPartitionReassignments struct {
	TimeoutMs  int32          `wire:"1"`
	KeepFactor bool           `wire:"2"` // reject changes of the replication factor (KIP-860)
	Partitions []Reassignment `wire:"3"`
}

// Descriptor implements Request.
func (r *AlterPartitionReassignments) Descriptor() Descriptor {
	return Descriptor{
		Route:         RouteController,
		Timeout:       millis(r.TimeoutMs),
		TimeoutReason: reasonOutcomeUnknown,
	}
}

// ErrorReply implements Rejectable.
func (r *AlterPartitionReassignments) ErrorReply(f Failure) Body {
	reply := &AlterPartitionReassignmentsReply{}
	for _, item := range r.Partitions {
		reply.Partitions = append(reply.Partitions, PartitionResult{PartitionNamed: item.PartitionNamed})
	}
	return failed(reply, f)
}

// Reassignment is the target replica set of one partition.
type Reassignment struct {
	PartitionNamed `wire:"1"`
	Cancel         bool     `wire:"2"` // cancel the ongoing reassignment; Replicas is empty
	Replicas       []NodeID `wire:"3"` // in order of preference
	// LeaderDamaged is set by the active controller if the leader has reported corruption in its log.
	LeaderDamaged bool `wire:"-"`
}

// PartitionNamed identifies a partition by topic name.
type PartitionNamed struct {
	Name      string `wire:"1"` // topic name
	Partition int32  `wire:"2"`
}

// AlterPartitionReassignmentsReply is the response to AlterPartitionReassignments.
//
//wire:message
type AlterPartitionReassignmentsReply struct {
	Partitions []PartitionResult `wire:"1"`
}

// CountCodes implements Response.
func (r *AlterPartitionReassignmentsReply) CountCodes(c CodeCounter) {
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *AlterPartitionReassignmentsReply) Fail(f Failure) {
	for i := range r.Partitions {
		r.Partitions[i].Code, r.Partitions[i].Reason = f.Code, f.Reason
	}
}

// PartitionResult is the controller's result for one partition.
type PartitionResult struct {
	PartitionNamed `wire:"1"`
	Code           Code   `wire:"2"`
	Reason         string `wire:"3"`
}

// ElectLeaders requests preferred (KIP-183) or unclean (KIP-460) leader elections.
//
//wire:message
type ElectLeaders struct {
	TimeoutMs  int32            `wire:"1"`
	Unclean    bool             `wire:"2"`
	Leader     NodeID           `wire:"3"` // the replica to elect in an unclean election; NoNode if unspecified
	All        bool             `wire:"4"` // every partition; Partitions is ignored
	Partitions []PartitionNamed `wire:"5"`
}

// Descriptor implements Request.
func (r *ElectLeaders) Descriptor() Descriptor {
	return Descriptor{
		Route:         RouteController,
		Timeout:       millis(r.TimeoutMs),
		TimeoutReason: reasonOutcomeUnknown,
	}
}

// ErrorReply implements Rejectable.
func (r *ElectLeaders) ErrorReply(f Failure) Body {
	reply := &ElectLeadersReply{}
	for _, item := range r.Partitions {
		reply.Partitions = append(reply.Partitions, PartitionResult{PartitionNamed: item})
	}
	reply.Fail(f)
	if !r.All && f.Code != CodeClusterAuthorizationFailed {
		reply.Code = CodeNone // the partitions carry the error
	}
	return reply
}

// ElectLeadersReply is the response to ElectLeaders. For a request with All, it lists only the partitions that needed
// an election. Code is the top-level error.
//
//wire:message
type ElectLeadersReply struct {
	Code       Code              `wire:"1"`
	Partitions []PartitionResult `wire:"2"`
}

// CountCodes implements Response.
func (r *ElectLeadersReply) CountCodes(c CodeCounter) {
	c.Count(r.Code)
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *ElectLeadersReply) Fail(f Failure) {
	r.Code = f.Code
	for i := range r.Partitions {
		r.Partitions[i].Code, r.Partitions[i].Reason = f.Code, f.Reason
	}
}

// ListPartitionReassignments requests the ongoing reassignments of the given partitions.
type ListPartitionReassignments struct {
	All        bool // every partition; Partitions is ignored
	Partitions []PartitionNamed
}

// Descriptor implements Request.
func (*ListPartitionReassignments) Descriptor() Descriptor {
	return Descriptor{Route: RouteLocal}
}

// ErrorReply implements Rejectable.
func (*ListPartitionReassignments) ErrorReply(f Failure) Body {
	return &ListPartitionReassignmentsReply{Code: f.Code, Reason: f.Reason}
}

// ListPartitionReassignmentsReply lists the ongoing reassignments in request order, or by topic name for a request
// with All.
type ListPartitionReassignmentsReply struct {
	Code       Code
	Reason     string
	Partitions []OngoingReassignment
}

// CountCodes implements Response.
func (r *ListPartitionReassignmentsReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// OngoingReassignment is a partition being reassigned. Replicas includes Adding and Removing.
type OngoingReassignment struct {
	PartitionNamed
	Replicas []NodeID
	Adding   []NodeID
	Removing []NodeID
}

func (*ListPartitionReassignments) body()      {}
func (*ListPartitionReassignmentsReply) body() {}

// ForceLeader is an unclean election in a partition that may have a leader. The other replicas discard the records that
// the elected one lacks, and followers that have stopped because their logs diverged resume.
//
//wire:operation
type ForceLeader struct {
	controllerOperation `wire:"-"`

	TP     TP     `wire:"1"`
	Leader NodeID `wire:"2"`
	// LeaderEpoch and ISR are what the caller saw before it compared the logs. The election is refused if they differ.
	LeaderEpoch  int32    `wire:"3"`
	ISR          []NodeID `wire:"4"`
	ValidateOnly bool     `wire:"5"`
}
