package event

// Bodies of requests about the cluster itself: who votes on its metadata, which brokers it has, which features. The active controller answers
// them, whichever broker was asked.

// DescribeQuorum asks who votes on the metadata log, and how much of it each member has.
type DescribeQuorum struct{}

// DescribeQuorumReply answers DescribeQuorum. With a code it is what the broker that was asked knows by itself: the voters by its own log, and no
// more of them.
type DescribeQuorumReply struct {
	Code          Code
	Reason        string
	Leader        Leader // of the epoch
	HighWatermark int64
	Voters        []QuorumMember
	Observers     []QuorumMember
}

// QuorumMember is one member of the quorum as its leader sees it.
type QuorumMember struct {
	Voter         // without an address where it is not known
	End     int64 // offset up to which it has the log; -1 where that is not known
	Fetched int64 // when it fetched last, in milliseconds of the leader's clock; -1 for never
	Caught  int64 // when it last had everything; -1 for never
}

// AddVoter makes a voter of an observer, which has to have caught up (KIP-853).
type AddVoter struct {
	Cluster   string // "" for whatever cluster this is
	TimeoutMs int32
	Voter     Voter // without an address for the one that is known
}

// RemoveVoter makes an observer of a voter.
type RemoveVoter struct {
	Cluster string // "" for whatever cluster this is
	Voter   VoterID
}

// UpdateFeatures finalizes levels of features, all of them or none (KIP-584).
type UpdateFeatures struct {
	Updates      []FeatureUpdate
	TimeoutMs    int32
	ValidateOnly bool
}

// FeatureUpdate is the level that one feature shall have; 0 takes it away.
type FeatureUpdate struct {
	Name  string
	Level int16
	Mode  int8 // one of the three below
}

// Modes of a FeatureUpdate (Kafka's UpgradeType).
const (
	FeatureUpgrade         int8 = 1
	FeatureSafeDowngrade   int8 = 2
	FeatureUnsafeDowngrade int8 = 3
)

// UnregisterBroker removes a broker that will not come back.
type UnregisterBroker struct{ Broker NodeID }

// Decided answers AddVoter, RemoveVoter, UpdateFeatures and UnregisterBroker.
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
