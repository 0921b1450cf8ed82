package event

// Error codes of the group APIs.
const (
	CodeOffsetMetadataTooLarge    Code = 12
	CodeNotCoordinator            Code = 16
	CodeIllegalGeneration         Code = 22
	CodeInconsistentGroupProtocol Code = 23
	CodeInvalidGroupID            Code = 24
	CodeUnknownMemberID           Code = 25
	CodeInvalidSessionTimeout     Code = 26
	CodeRebalanceInProgress       Code = 27
	CodeInvalidCommitOffsetSize   Code = 28
	CodeNonEmptyGroup             Code = 68
	CodeGroupIDNotFound           Code = 69
	CodeMemberIDRequired          Code = 79
	CodeGroupMaxSizeReached       Code = 81
	CodeFencedInstanceID          Code = 82
	CodeGroupSubscribedToTopic    Code = 86
)

// GroupID is embedded in each request for a single group. The byte slices of these requests do not point into the
// network frame, so the coordinator may keep them.
type GroupID string

// CoordinatorKey implements KeyedRequest.
func (g GroupID) CoordinatorKey() string { return string(g) }

// Descriptor implements Request.
func (GroupID) Descriptor() Descriptor { return groupDescriptor() }

func groupDescriptor() Descriptor {
	return Descriptor{Route: RouteGroups, NotReady: Failure{Code: CodeCoordinatorNotAvailable, Reason: reasonStarting}}
}

// GroupBatch is a client request about several groups or transactional IDs. All items have the same type.
type GroupBatch struct{ Items []KeyedRequest }

// Descriptor implements Request.
func (r *GroupBatch) Descriptor() Descriptor {
	if len(r.Items) > 0 {
		return r.Items[0].Descriptor()
	}
	return groupDescriptor()
}

// ErrorReply implements Rejectable.
func (r *GroupBatch) ErrorReply(f Failure) Body {
	reply := &GroupBatchReply{Items: make([]Body, len(r.Items))}
	for i, item := range r.Items {
		reply.Items[i] = item.ErrorReply(f)
	}
	return reply
}

// GroupBatchReply is the response to GroupBatch.
type GroupBatchReply struct{ Items []Body }

// CountCodes implements Response.
func (r *GroupBatchReply) CountCodes(c CodeCounter) {
	for _, item := range r.Items {
		if item, ok := item.(Response); ok {
			item.CountCodes(c)
		}
	}
}

// GroupReply is the response to a request that returns only error codes. If Code is CodeNone, Items has one code
// for each member or partition of the request.
type GroupReply struct {
	Code   Code
	Reason string // only for DeleteGroup
	Items  []Code
}

// CountCodes implements Response.
func (r *GroupReply) CountCodes(c CodeCounter) {
	c.Count(r.Code)
	for _, code := range r.Items {
		c.Count(code)
	}
}

// Member identifies a group member. InstanceID is empty unless the member is static (KIP-345).
type Member struct{ MemberID, InstanceID string }

// JoinGroup joins a classic group and waits for the other members to join.
type JoinGroup struct {
	GroupID
	Member
	Client
	SessionTimeoutMs, RebalanceTimeoutMs int32
	ProtocolType                         string
	Protocols                            []GroupProtocol // in order of preference
	RequireMemberID                      bool            // the client understands MEMBER_ID_REQUIRED (KIP-394)
	CanSkipAssignment                    bool            // the client understands SkipAssignment (KIP-814)
}

// GroupProtocol is an assignment protocol that a member supports, with the member's opaque metadata for it.
type GroupProtocol struct {
	Name     string
	Metadata []byte
}

// ErrorReply implements Rejectable.
func (r *JoinGroup) ErrorReply(f Failure) Body {
	return &JoinGroupReply{Code: f.Code, Generation: -1, MemberID: r.MemberID}
}

// JoinGroupReply is the response to JoinGroup. Only the leader gets Members.
type JoinGroupReply struct {
	Code                   Code
	Generation             int32
	ProtocolType, Protocol string
	Leader, MemberID       string
	SkipAssignment         bool
	Members                []ClassicMember
}

// CountCodes implements Response.
func (r *JoinGroupReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// ClassicMember describes a member of a classic group.
type ClassicMember struct {
	Member
	Client
	Metadata, Assignment []byte
}

// SyncGroup waits for the member's assignment. The leader's request carries the assignments of all members.
type SyncGroup struct {
	GroupID
	Member
	Generation             int32
	ProtocolType, Protocol string // empty if unspecified
	Assignments            []MemberAssignment
}

// MemberAssignment is the opaque assignment of one member.
type MemberAssignment struct {
	MemberID   string
	Assignment []byte
}

// ErrorReply implements Rejectable.
func (*SyncGroup) ErrorReply(f Failure) Body { return &SyncGroupReply{Code: f.Code} }

// SyncGroupReply is the response to SyncGroup.
type SyncGroupReply struct {
	Code                   Code
	ProtocolType, Protocol string
	Assignment             []byte
}

// CountCodes implements Response.
func (r *SyncGroupReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// Heartbeat renews the session of a classic member.
type Heartbeat struct {
	GroupID
	Member
	Generation int32
}

// ErrorReply implements Rejectable.
func (*Heartbeat) ErrorReply(f Failure) Body { return &GroupReply{Code: f.Code} }

// LeaveGroup removes members. A static member may be identified by its instance ID alone.
type LeaveGroup struct {
	GroupID
	Members []Member
}

// ErrorReply implements Rejectable.
func (*LeaveGroup) ErrorReply(f Failure) Body { return &GroupReply{Code: f.Code} }

// DescribeGroup describes a classic group.
type DescribeGroup struct{ GroupID }

// ErrorReply implements Rejectable.
func (*DescribeGroup) ErrorReply(f Failure) Body { return &DescribeGroupReply{Failure: f} }

// DescribeGroupReply is the response to DescribeGroup. Protocol and the members' bytes are set only in a stable group.
type DescribeGroupReply struct {
	Failure
	State, ProtocolType, Protocol string
	Members                       []ClassicMember
	Denied                        ACLOperations // what the client may not do to the group
}

// CountCodes implements Response.
func (r *DescribeGroupReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// DeleteGroup deletes an empty group and its offsets.
type DeleteGroup struct{ GroupID }

// ErrorReply implements Rejectable.
func (*DeleteGroup) ErrorReply(f Failure) Body { return &GroupReply{Code: f.Code, Reason: f.Reason} }

// ListGroups lists the groups that this broker coordinates. The filters are sorted and in lower case; an empty filter
// matches every group.
type ListGroups struct{ States, Types []string }

// Descriptor implements Request.
func (*ListGroups) Descriptor() Descriptor { return groupDescriptor() }

// ErrorReply implements Rejectable.
func (*ListGroups) ErrorReply(f Failure) Body { return &ListGroupsReply{Code: f.Code} }

// ListGroupsReply is the response to ListGroups.
type ListGroupsReply struct {
	Code   Code
	Groups []ListedGroup
}

// CountCodes implements Response.
func (r *ListGroupsReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// ListedGroup is one group of a ListGroupsReply.
type ListedGroup struct{ ID, ProtocolType, State, Type string }

// TopicOffsets holds a group's offsets in one topic.
type TopicOffsets struct {
	MetadataTopic
	Partitions []PartitionOffset
}

// PartitionOffset is a committed offset. Offset and LeaderEpoch are -1 if there is none. Only responses set Code.
type PartitionOffset struct {
	Partition   int32
	LeaderEpoch int32
	Offset      int64
	Metadata    string
	Code        Code
}

// TopicPartitions lists partitions of one topic.
type TopicPartitions struct {
	MetadataTopic
	Partitions []int32
}

// OffsetCommit stores offsets. A client that is not a member sends Generation -1 and no member ID.
type OffsetCommit struct {
	GroupID
	Member
	Generation  int32 // or the member epoch, in a KIP-848 group
	KnowsEpochs bool  // the API version supports KIP-848
	RetentionMs int64 // -1 for offsets.retention.minutes
	Topics      []TopicOffsets
}

// ErrorReply implements Rejectable.
func (*OffsetCommit) ErrorReply(f Failure) Body { return &GroupReply{Code: f.Code} }

// OffsetFetch reads committed offsets.
type OffsetFetch struct {
	GroupID
	MemberID      string // set only by members of a KIP-848 group
	MemberEpoch   int32  // -1 without MemberID
	All           bool   // every committed offset; Topics is ignored
	RequireStable bool   // fail for offsets that an open transaction may change
	Topics        []TopicPartitions
}

// ErrorReply implements Rejectable.
func (*OffsetFetch) ErrorReply(f Failure) Body { return &OffsetFetchReply{Code: f.Code} }

// OffsetFetchReply is the response to OffsetFetch. Topics is empty on error. For a request with All, topics have both
// a name and an ID.
type OffsetFetchReply struct {
	Code   Code
	Topics []TopicOffsets
}

// CountCodes implements Response.
func (r *OffsetFetchReply) CountCodes(c CodeCounter) {
	c.Count(r.Code)
	for _, t := range r.Topics {
		for i := range t.Partitions {
			c.Count(t.Partitions[i].Code)
		}
	}
}

// OffsetDelete deletes the offsets of topics to which the group does not subscribe (KIP-496).
type OffsetDelete struct {
	GroupID
	Topics []TopicPartitions
}

// ErrorReply implements Rejectable.
func (*OffsetDelete) ErrorReply(f Failure) Body { return &GroupReply{Code: f.Code} }

func (*GroupBatch) body()         {}
func (*GroupBatchReply) body()    {}
func (*GroupReply) body()         {}
func (*JoinGroup) body()          {}
func (*JoinGroupReply) body()     {}
func (*SyncGroup) body()          {}
func (*SyncGroupReply) body()     {}
func (*Heartbeat) body()          {}
func (*LeaveGroup) body()         {}
func (*DescribeGroup) body()      {}
func (*DescribeGroupReply) body() {}
func (*DeleteGroup) body()        {}
func (*ListGroups) body()         {}
func (*ListGroupsReply) body()    {}
func (*OffsetCommit) body()       {}
func (*OffsetFetch) body()        {}
func (*OffsetFetchReply) body()   {}
func (*OffsetDelete) body()       {}
