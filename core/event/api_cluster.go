package event

// This file defines the requests that administer the cluster: quorum membership, broker registrations and feature
// levels.

// DescribeQuorum requests the members of the metadata quorum and their replication progress.
type DescribeQuorum struct{}

// DescribeQuorumReply is the response to DescribeQuorum. With an error code it holds at most the receiving broker's
// own view: the voters in its log, without their progress.
type DescribeQuorumReply struct {
	Code          Code
	Reason        string
	Leader        Leader
	HighWatermark int64
	Voters        []QuorumMember
	Observers     []QuorumMember
}

// QuorumMember is the quorum leader's view of one voter or observer.
type QuorumMember struct {
	Voter         // Address is empty if unknown
	End     int64 // log end offset; -1 if unknown
	Fetched int64 // Unix milliseconds on the leader's clock; -1 for never
	Caught  int64 // when it last had the whole log, in the same units
}

// AddVoter promotes an observer to a voter (KIP-853). The observer must be caught up.
type AddVoter struct {
	Cluster   string // expected cluster ID; "" skips the check
	TimeoutMs int32
	Voter     Voter // an empty Address selects the node's known address
}

// RemoveVoter demotes a voter to an observer (KIP-853).
type RemoveVoter struct {
	Cluster string // expected cluster ID; "" skips the check
	Voter   VoterID
}

// UpdateFeatures finalizes feature levels atomically (KIP-584).
type UpdateFeatures struct {
	Updates      []FeatureUpdate
	TimeoutMs    int32
	ValidateOnly bool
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

// AdminReply is the response to AddVoter, RemoveVoter, UpdateFeatures and UnregisterBroker.
type Decided struct {
	Code   Code
	Reason string
}

func (*DescribeQuorum) body()      {}
func (*DescribeQuorumReply) body() {}
func (*AddVoter) body()            {}
func (*RemoveVoter) body()         {}
func (*UpdateFeatures) body()      {}
func (*UnregisterBroker) body()    {}
func (*Decided) body()             {}
