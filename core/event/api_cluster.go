package event

// This file defines the requests that administer the cluster: quorum membership, broker registrations and feature
// levels.

// DescribeQuorum requests the members of the metadata quorum and their replication progress.
//
//wire:message
type DescribeQuorum struct{}

// Descriptor implements Request. The controller timeout outlasts most elections, but still tells an operator promptly
// that there is no leader.
func (*DescribeQuorum) Descriptor() Descriptor {
	return Descriptor{
		Route:             RouteController,
		Timeout:           DefaultTimeout,
		TimeoutReason:     "The active controller did not respond.",
		ControllerTimeout: 3 * Second,
	}
}

// ErrorReply implements Rejectable.
func (*DescribeQuorum) ErrorReply(f Failure) Body {
	return failed(&DescribeQuorumReply{Leader: UnknownLeader(), HighWatermark: -1}, f)
}

// DescribeQuorumReply is the response to DescribeQuorum. With an error code it holds at most the receiving broker's
// own view: the voters in its log, without their progress.
//
//wire:message
type DescribeQuorumReply struct {
	Code          Code           `wire:"1"`
	Reason        string         `wire:"2"`
	Leader        Leader         `wire:"3"`
	HighWatermark int64          `wire:"4"`
	Voters        []QuorumMember `wire:"5"`
	Observers     []QuorumMember `wire:"6"`
	BrokenLinks   []Link         `wire:"7"` // between unfenced brokers
	Healing       *HealingStatus `wire:"8"` // nil unless the active controller has looked for something to heal
	Duplicates    []Duplicate    `wire:"9"` // sorted by node
}

// Duplicate is a process that has recently tried to register with the ID of a running broker.
type Duplicate struct {
	Node    NodeID `wire:"1"`
	Address string `wire:"2"` // the first one that it advertises, as HOST:PORT
}

// CountCodes implements Response.
func (r *DescribeQuorumReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// Fail implements ControllerReply.
func (r *DescribeQuorumReply) Fail(f Failure) {
	r.Code, r.Reason = f.Code, f.Reason
}

// QuorumMember is the quorum leader's view of one voter or observer.
type QuorumMember struct {
	Voter          `wire:"1"` // Address is empty if unknown
	End            int64      `wire:"2"` // log end offset; -1 if unknown
	LastFetchMs    int64      `wire:"3"` // Unix milliseconds on the leader's clock; -1 for never
	LastCaughtUpMs int64      `wire:"4"` // when it last had the whole log, in the same units
}

// AddVoter promotes an observer to a voter (KIP-853). The observer must be caught up.
//
//wire:message
type AddVoter struct {
	Cluster   string `wire:"1"` // expected cluster ID; "" skips the check
	TimeoutMs int32  `wire:"2"`
	Voter     Voter  `wire:"3"` // an empty Address selects the node's known address
}

// Descriptor implements Request.
func (r *AddVoter) Descriptor() Descriptor {
	return adminDescriptor(millis(r.TimeoutMs))
}

// ErrorReply implements Rejectable.
func (*AddVoter) ErrorReply(f Failure) Body {
	return failed(&AdminReply{}, f)
}

// RemoveVoter demotes a voter to an observer (KIP-853).
//
//wire:message
type RemoveVoter struct {
	Cluster string  `wire:"1"` // expected cluster ID; "" skips the check
	Voter   VoterID `wire:"2"`
}

// Descriptor implements Request.
func (*RemoveVoter) Descriptor() Descriptor {
	return adminDescriptor(DefaultTimeout)
}

// ErrorReply implements Rejectable.
func (*RemoveVoter) ErrorReply(f Failure) Body {
	return failed(&AdminReply{}, f)
}

// UpdateFeatures finalizes feature levels atomically (KIP-584).
//
//wire:message
type UpdateFeatures struct {
	Updates      []FeatureUpdate `wire:"1"`
	TimeoutMs    int32           `wire:"2"`
	ValidateOnly bool            `wire:"3"`
}

// Descriptor implements Request.
func (r *UpdateFeatures) Descriptor() Descriptor {
	return adminDescriptor(millis(r.TimeoutMs))
}

// ErrorReply implements Rejectable.
func (*UpdateFeatures) ErrorReply(f Failure) Body {
	return failed(&AdminReply{}, f)
}

// FeatureUpdate sets the level of one feature. Level 0 disables it.
type FeatureUpdate struct {
	Name  string `wire:"1"`
	Level int16  `wire:"2"`
	Mode  int8   `wire:"3"` // FeatureUpgrade, FeatureSafeDowngrade or FeatureUnsafeDowngrade
}

// Modes of a FeatureUpdate (Kafka's UpgradeType).
const (
	FeatureUpgrade         int8 = 1
	FeatureSafeDowngrade   int8 = 2
	FeatureUnsafeDowngrade int8 = 3
)

// UnregisterBroker removes the registration of a decommissioned broker.
//
//wire:message
type UnregisterBroker struct {
	Broker NodeID `wire:"1"`
}

// Descriptor implements Request.
func (*UnregisterBroker) Descriptor() Descriptor {
	return adminDescriptor(DefaultTimeout)
}

// ErrorReply implements Rejectable.
func (*UnregisterBroker) ErrorReply(f Failure) Body {
	return failed(&AdminReply{}, f)
}

// AdminReply is the response to AddVoter, RemoveVoter, UpdateFeatures and UnregisterBroker.
//
//wire:message
type AdminReply struct {
	Code   Code   `wire:"1"`
	Reason string `wire:"2"`
}

// Outcome implements OperationReply.
func (r *AdminReply) Outcome() Failure { return Failure(*r) }

// CountCodes implements Response.
func (r *AdminReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// Fail implements ControllerReply.
func (r *AdminReply) Fail(f Failure) {
	r.Code, r.Reason = f.Code, f.Reason
}

// adminDescriptor describes the requests whose response is an AdminReply.
func adminDescriptor(timeout Time) Descriptor {
	return Descriptor{
		Route:         RouteController,
		Timeout:       timeout,
		TimeoutReason: reasonOutcomeUnknown,
		NotReady:      Failure{Code: CodeNotController, Reason: reasonStarting},
	}
}
