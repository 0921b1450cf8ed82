package event

// This file defines the requests that administer the cluster: quorum membership, broker registrations and feature
// levels.

// DescribeQuorum requests the members of the metadata quorum and their replication progress.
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
type DescribeQuorumReply struct {
	Code          Code
	Reason        string
	Leader        Leader
	HighWatermark int64
	Voters        []QuorumMember
	Observers     []QuorumMember
	BrokenLinks   []Link         // between unfenced brokers
	Healing       *HealingStatus // nil unless the active controller has looked for something to heal
}

// CountCodes implements Response.
func (r *DescribeQuorumReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// Fail implements ControllerReply.
func (r *DescribeQuorumReply) Fail(f Failure) {
	r.Code, r.Reason = f.Code, f.Reason
}

// QuorumMember is the quorum leader's view of one voter or observer.
type QuorumMember struct {
	Voter                // Address is empty if unknown
	End            int64 // log end offset; -1 if unknown
	LastFetchMs    int64 // Unix milliseconds on the leader's clock; -1 for never
	LastCaughtUpMs int64 // when it last had the whole log, in the same units
}

// AddVoter promotes an observer to a voter (KIP-853). The observer must be caught up.
type AddVoter struct {
	Cluster   string // expected cluster ID; "" skips the check
	TimeoutMs int32
	Voter     Voter // an empty Address selects the node's known address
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
type RemoveVoter struct {
	Cluster string // expected cluster ID; "" skips the check
	Voter   VoterID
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
type UpdateFeatures struct {
	Updates      []FeatureUpdate
	TimeoutMs    int32
	ValidateOnly bool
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
	Name  string
	Level int16
	Mode  int8 // FeatureUpgrade, FeatureSafeDowngrade or FeatureUnsafeDowngrade
}

// Modes of a FeatureUpdate (Kafka's UpgradeType).
const (
	FeatureUpgrade         int8 = 1
	FeatureSafeDowngrade   int8 = 2
	FeatureUnsafeDowngrade int8 = 3
)

// UnregisterBroker removes the registration of a decommissioned broker.
type UnregisterBroker struct{ Broker NodeID }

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

func (*DescribeQuorum) body()      {}
func (*DescribeQuorumReply) body() {}
func (*AddVoter) body()            {}
func (*RemoveVoter) body()         {}
func (*UpdateFeatures) body()      {}
func (*UnregisterBroker) body()    {}
