package event

// Error codes of KIP-848.
const (
	CodeFencedMemberEpoch        Code = 110
	CodeUnreleasedInstanceID     Code = 111
	CodeUnsupportedAssignor      Code = 112
	CodeStaleMemberEpoch         Code = 113
	CodeInvalidRegularExpression Code = 128
)

// Member epochs with a special meaning in ConsumerHeartbeat.
const (
	EpochJoin        int32 = 0
	EpochLeave       int32 = -1
	EpochStaticLeave int32 = -2 // the static member will return, and keeps its partitions
)

// ConsumerHeartbeat joins, updates or leaves a KIP-848 group. A nil slice, an empty string or a timeout of -1 means
// that the field has not changed.
type ConsumerHeartbeat struct {
	GroupID
	Member
	Client
	Epoch              int32
	Rack, Assignor     string
	RebalanceTimeoutMs int32
	Topics             []string // sorted and distinct
	HasRegex           bool     // Regex is specified, even if empty
	Regex              string
	Owned              []TP      // sorted and distinct
	Identity           *Identity // set by the router if ACLs are enforced
}

// ErrorReply implements Rejectable.
func (*ConsumerHeartbeat) ErrorReply(f Failure) Body { return &ConsumerHeartbeatReply{Failure: f} }

// ConsumerHeartbeatReply is the response to ConsumerHeartbeat. Assignment is nil if it has not changed.
type ConsumerHeartbeatReply struct {
	Failure
	MemberID          string
	Epoch, IntervalMs int32
	Assignment        []TopicPartitions
}

// CountCodes implements Response.
func (r *ConsumerHeartbeatReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// DescribeConsumerGroup describes a KIP-848 group.
type DescribeConsumerGroup struct{ GroupID }

// ErrorReply implements Rejectable.
func (*DescribeConsumerGroup) ErrorReply(f Failure) Body {
	return &DescribeConsumerGroupReply{Failure: f}
}

// DescribeConsumerGroupReply is the response to DescribeConsumerGroup.
type DescribeConsumerGroupReply struct {
	Failure
	State, Assignor        string
	Epoch, AssignmentEpoch int32
	Members                []ConsumerMember
	Denied                 ACLOperations // what the client may not do to the group
}

// CountCodes implements Response.
func (r *DescribeConsumerGroupReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// ConsumerMember describes a member of a KIP-848 group. Assigned topics have both a name and an ID.
type ConsumerMember struct {
	Member
	Client
	Epoch              int32
	Rack, Regex        string
	Topics             []string
	Assignment, Target []TopicPartitions
	Classic            bool // the member uses the classic protocol
}

func (*ConsumerHeartbeat) body()          {}
func (*ConsumerHeartbeatReply) body()     {}
func (*DescribeConsumerGroup) body()      {}
func (*DescribeConsumerGroupReply) body() {}
