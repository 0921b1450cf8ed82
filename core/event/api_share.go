package event

// Error codes of share groups (KIP-932).
const (
	CodeInvalidRecordState       Code = 121
	CodeShareSessionNotFound     Code = 122
	CodeInvalidShareSessionEpoch Code = 123
	CodeFencedStateEpoch         Code = 124
	CodeShareSessionLimitReached Code = 133
)

// ShareHeartbeat joins, updates or leaves a share group. The response is a ConsumerHeartbeatReply.
type ShareHeartbeat struct {
	GroupID
	Client
	MemberID string
	Epoch    int32
	Rack     string   // empty if unchanged
	Topics   []string // sorted and distinct; nil if unchanged
}

// ErrorReply implements Rejectable.
func (*ShareHeartbeat) ErrorReply(f Failure) Body { return &ConsumerHeartbeatReply{Failure: f} }

// DescribeShareGroup describes a share group. The response is a DescribeConsumerGroupReply.
type DescribeShareGroup struct{ GroupID }

// ErrorReply implements Rejectable.
func (*DescribeShareGroup) ErrorReply(f Failure) Body { return &DescribeConsumerGroupReply{Failure: f} }

// ShareOffsets reads or changes the start offsets of a share group.
type ShareOffsets struct {
	GroupID
	Action ShareOffsetsAction
	Topics []ShareTopicOffsets // nil describes all
}

// ShareOffsetsAction selects the API of a ShareOffsets request.
type ShareOffsetsAction string

// Actions. Only DescribeOffsets is allowed in a group with members.
const (
	DescribeOffsets ShareOffsetsAction = "describe"
	AlterOffsets    ShareOffsetsAction = "alter"
	DeleteOffsets   ShareOffsetsAction = "delete" // whole topics
)

// ShareTopicOffsets is one topic of a ShareOffsets request or response. Its Code applies to all its partitions.
type ShareTopicOffsets struct {
	MetadataTopic
	Code       Code
	Reason     string
	Partitions []ShareOffset
}

// ShareOffset is a share group's position in a partition. Unknown values are -1.
type ShareOffset struct {
	Partition, LeaderEpoch int32
	Start, Lag             int64
	Code                   Code
	Blocked                string // see ShareState
}

// ErrorReply implements Rejectable.
func (*ShareOffsets) ErrorReply(f Failure) Body { return &ShareOffsetsReply{Failure: f} }

// ShareOffsetsReply is the response to ShareOffsets.
type ShareOffsetsReply struct {
	Failure
	Topics []ShareTopicOffsets
}

// CountCodes implements Response.
func (r *ShareOffsetsReply) CountCodes(c CodeCounter) {
	c.Count(r.Code)
	for _, t := range r.Topics {
		c.Count(t.Code)
		for _, p := range t.Partitions {
			c.Count(p.Code)
		}
	}
}

// ShareFetch acknowledges records and acquires others. It also stands for ShareAcknowledge.
type ShareFetch struct {
	Group, Member string
	Epoch         int32 // of the share session; EpochJoin opens it and EpochLeave closes it
	// AcknowledgeOnly marks a ShareAcknowledge, which does not add Partitions to the session.
	AcknowledgeOnly               bool
	MaxWaitMs, MinBytes, MaxBytes int32
	MaxRecords                    int32 // 0 acquires nothing
	Strict                        bool  // MaxRecords applies even within a batch (KIP-1206)
	Partitions                    []ShareFetchPartition
	Forgotten                     []TP
	Identity                      *Identity  // set by the router
	Quota                         FetchQuota // set by the I/O layer; nil if the client has none
}

// FetchQuota is the byte rate that a request shares with other connections.
type FetchQuota interface {
	// Take charges bytes of records, or reports that the quota does not allow them now. It does not wait.
	Take(now Time, bytes int) bool
}

// ShareFetchPartition is a partition of a ShareFetch, which lists each at most once.
type ShareFetchPartition struct {
	TP      TP
	Acks    []Ack  // ascending and disjoint
	Invalid string // why the acknowledgements on the wire were malformed, if they were
}

// Ack acknowledges the offsets from First to Last, inclusive.
type Ack struct {
	First, Last int64
	Type        AckType
}

// AckType is the outcome that a consumer reports for a record.
type AckType int8

// Acknowledgement types, with their wire values.
const (
	AckGap AckType = iota // the offset has no record
	AckAccept
	AckRelease
	AckReject
	AckRenew // KIP-1222
)

// Descriptor implements Request.
func (r *ShareFetch) Descriptor() Descriptor {
	return Descriptor{Route: RouteShards, Timeout: millis(r.MaxWaitMs)}
}

// ErrorReply implements Rejectable.
func (*ShareFetch) ErrorReply(f Failure) Body { return &ShareFetchReply{Failure: f} }

// ShareFetchReply is the response to ShareFetch. It lists, in order of TP, the partitions of the request and those of
// the session that have records or an error.
type ShareFetchReply struct {
	Failure
	LockMs     int32
	Partitions []ShareFetchResult
	Held       []*Buffer // as in FetchReply
	Leaders    []Broker
}

// ShareFetchResult is the result for one partition. Records may include offsets that were not acquired.
type ShareFetchResult struct {
	TP       TP
	Code     Code
	Reason   string // of Code, for a denial
	Ack      Failure
	Leader   Leader
	Records  [][]byte
	Acquired []Acquired
}

// Acquired is a range of offsets, with inclusive ends, that is locked for a consumer.
type Acquired struct {
	First, Last int64
	Deliveries  int16 // including this one
}

// CountCodes implements Response.
func (r *ShareFetchReply) CountCodes(c CodeCounter) {
	c.Count(r.Code)
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
		c.Count(r.Partitions[i].Ack.Code)
	}
}

// Bytes returns the total size of the records.
func (r *ShareFetchReply) Bytes() (n int) {
	for i := range r.Partitions {
		for _, piece := range r.Partitions[i].Records {
			n += len(piece)
		}
	}
	return n
}

// Headers of a dead letter. The values are text. All but DeadLetterOmitted are Kafka's (KIP-1191).
const (
	DeadLetterPrefix     = "__dlq.errors."
	DeadLetterTopic      = DeadLetterPrefix + "topic"
	DeadLetterTopicID    = DeadLetterPrefix + "topic.id" // Kafka does not write it.
	DeadLetterPartition  = DeadLetterPrefix + "partition"
	DeadLetterOffset     = DeadLetterPrefix + "offset"
	DeadLetterGroup      = DeadLetterPrefix + "group"
	DeadLetterDeliveries = DeadLetterPrefix + "delivery.count"
	DeadLetterMessage    = DeadLetterPrefix + "message"
	DeadLetterOmitted    = DeadLetterPrefix + "copy.omitted" // why a configured copy is missing
)

func (*ShareHeartbeat) body()     {}
func (*DescribeShareGroup) body() {}
func (*ShareOffsets) body()       {}
func (*ShareOffsetsReply) body()  {}
func (*ShareFetch) body()         {}
func (*ShareFetchReply) body()    {}
